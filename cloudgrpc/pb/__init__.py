"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f56509f2afc6d9973e9f9f72928428f0528031bbb22321195f44a94dad99fc65
