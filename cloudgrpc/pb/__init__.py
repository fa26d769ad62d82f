"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8048e59fd3790d9ab12b534ca1eb854f38bc2ba8d18c60b1717e8a68a85fad95
