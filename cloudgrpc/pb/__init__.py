"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f186b498e5f3fe6361f3793fca7fd4acaaf1a63dc35979d27ed89a79c2f335c8
