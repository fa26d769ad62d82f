"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5ba7d59b96e6bc6614d2968ebfbeab59afec065f356d53391cfa4d512d76a907
