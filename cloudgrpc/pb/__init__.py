"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 3a33d180d80ca0ee6d4cfecdcd85bf94cbe4211aeff58eba76098ff1e4f65140
