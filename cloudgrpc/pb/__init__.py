"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 819ecab858177f4959f7ac542f2aaedc405d77f75954fc4629448caf9b745136
