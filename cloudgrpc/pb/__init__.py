"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 234be034fdc2482b4abe75d1b97b7283e4eafb5ef5263460acf6a965f038a364
