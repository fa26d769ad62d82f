"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b0d3a1e514dab90efa483b8239be4ff1dfb7fdd1b5fcf2284a311395d30f8e1c
