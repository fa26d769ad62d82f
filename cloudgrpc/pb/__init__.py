"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 9908763e91de4f158863342dab0941c0e8795ae6d8d7b27ceacb9e81f1453a41
