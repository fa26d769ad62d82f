"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 16bad25f6c10c32f3a0655add0f033dcb08765d1e4d8b89933725d5bbee8b511
