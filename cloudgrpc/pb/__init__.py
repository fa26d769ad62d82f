"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2bd216a3966878317a264338df6fbf0278f1d0c58bc6090760dae60d2f3352d8
