"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1c991416d8bc99a81478d6861ac04fba7573ddcc8c7d8b70df8dbae7418f6e99
