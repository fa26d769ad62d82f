"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 4a3e6b6f7ba0b761ddc5af0184642c478384256d099fb08b4ec7cc8e57d03918
