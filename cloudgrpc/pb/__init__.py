"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a3fe3b2208066bbff6e2ab22e1e7d36ba6f9d0fdc8061fb7f510404093474f33
