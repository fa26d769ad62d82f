"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 4522cd17e668dbbbd1ac73d4aada4f103b532142e509638dbbd818422ba44e39
