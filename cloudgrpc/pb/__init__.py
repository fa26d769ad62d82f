"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b41eadc70f95725da2992651bfb133e9ceb8a155b80db455c73a007b2be83feb
