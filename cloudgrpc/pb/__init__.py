"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 0f7795a86eb59bd80f006456735ead783420ae8ebc44e9e024ba606d0dd9265e
