"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1f9c53f621db5efa2b370a6fa9b1442c698cfb4237a02b8570516fe3fb74110d
