"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 3b37c9d098113d4f62692fd9a87737446550c837fea8c4f28428a4b0da4942e2
