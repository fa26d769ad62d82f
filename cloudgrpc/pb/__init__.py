"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: bd97dedc19af8d8b31ef24e38474514a267ab10ac61b387c20f480be94c4617a
