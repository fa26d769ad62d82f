"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 752c7f5e670b0fc3351323c9fd77fdfbb2e099836e5199af9d8eb40550d31563
