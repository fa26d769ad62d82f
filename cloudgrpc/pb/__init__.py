"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 85f8bec683c2389c80c45df02ce4a6602e9f51bbb115486248b286bb019a5899
