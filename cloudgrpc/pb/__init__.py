"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 414c21f2dc1045cfe5be5d3ae067355eb899e9587f986e28d50a664a342b9592
