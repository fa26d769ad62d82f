"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 183e1375ab6d1ceebad67862980e69c9bb5bab6f0fd6bba62fd7d8f8814990ba
