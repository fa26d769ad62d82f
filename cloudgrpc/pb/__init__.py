"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 3550c253175a2637a6973800fa0804c47bd2c2956299530b995d16ceb27ae4ec
