"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: e13d620daf1a31da46f083eae901cc0bf7bbee3fc7e1e49569898c0e410c0c63
