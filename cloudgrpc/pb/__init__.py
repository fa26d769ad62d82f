"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a63a42ee407f3b40b4013bb5724c01e5dbe0cc997919cbaad679e34f97dab127
