"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 47e047bbd0734d7b67c190ae32d5a12c0641c0ea04c64175e711f1b4eff3baf6
