"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 0fa066cb7c6ed6cfc161ee2538855cd186c5d39ec743370c25ca9a381445b78e
