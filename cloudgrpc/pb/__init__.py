"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 39d00d273f51b7f4c62510b9e4a8573bc443522b45c7c06490f639648fb20747
