"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 42965f4d522cf9b1e8bacd83f39b542dd7eec24838619dd4f54e05c09e1e01a1
