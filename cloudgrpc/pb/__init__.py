"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 735a6d88d1398b8f5f2e40dbe0155f71f8098d7f918473e7025acd578066aae4
