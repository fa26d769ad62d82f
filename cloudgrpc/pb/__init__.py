"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a7dcebcd3693a24d0a55f0fb6260b14b9bedd49ae61c7274db59c6390bd6a099
