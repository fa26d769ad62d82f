"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 14cf0c9a641a2c4654f4901cb52c3045200df288a2f24829f3d37d9d0288c2f3
