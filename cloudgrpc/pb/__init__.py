"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8edd36a725067ef4175fe826c95ad3ac9038d273eb05886c80fd926d5dc7c438
