"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 0269b74998f4f7f2166fa80d5c526f26e8e05d6ea4d4d50ef622e1546b9de14d
