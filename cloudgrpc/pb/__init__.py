"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b9bfac1e773466aaaaeea6cf9ff108e47483fae184d5d1036961b6cb811720e1
