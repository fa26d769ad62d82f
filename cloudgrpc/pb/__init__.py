"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 7ab766764494e7df9e1b5ef677d035ecfda440d96f9fc52a1491a8d440958c7f
