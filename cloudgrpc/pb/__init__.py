"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a09245353fa8f9325e631ab842ba4ac4103aa9b3155e15d72a025a453c3fb9e8
