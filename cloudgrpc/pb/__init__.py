"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8afdba9c25a654c219c17fa2d6e55fa19ee6c716180c4b0b05fdc798e28e1c1e
