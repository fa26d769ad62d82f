"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: e27d460be8dc4900d7153102721c9a578aae90f189cc8530370b8b706ac25f99
