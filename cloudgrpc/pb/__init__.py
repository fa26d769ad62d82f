"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: dd024ed1ece5bde6b753c42e88cbd27139f1b980e30d6cb0943ddf8c77c8b10f
