"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5c8961dcf745799daba6b2f9655aa138c0e2a6596bd7978a8b4bdabcc67d42a1
