"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 4f9e22b03aead6aa08a12530f12bdea7074eac4e04dfd50fe1e92ff4cfe0bf41
