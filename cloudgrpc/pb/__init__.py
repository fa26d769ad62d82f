"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2e17bb0ea3bdbf4eba0a4c7281d2bf4fcaac527f68eb62fbd3f1b80785ba762b
