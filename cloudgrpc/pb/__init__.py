"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b64413e8067f2dd80f0788b23cf123124d5be8de9fe59936ad587b733b018c2c
