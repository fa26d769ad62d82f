"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6b7bfeb4232111368f5f2a6614c3d1229aaf2b3ff60adf9b0a89da5cf9af4067
