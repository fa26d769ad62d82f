"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: e53d457a3da4c64923922441b1c0d63281fbda9b05a28b4218979cb14ecaf34c
