"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5d53a2c6592b938d459227c9739d9d19a667662d8c0b7b704d4ace57febe77c2
