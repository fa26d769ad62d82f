"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b138b895a2042a8a642893607de996df0415a50196b6c97bc379e82186edf55d
