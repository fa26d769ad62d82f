"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: d0c2fbcd2dfff0380c148bc0b0c89084ed0daee53e8b6dbfd0d1853dfd98e4a4
