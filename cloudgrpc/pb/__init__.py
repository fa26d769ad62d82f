"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 466327f00720f0ee856c178bcde5130c2dc5e0977b58b8ff535e80747a7d6152
