"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: cdc349304c5cf8d59b73a1b0879b3b5694536b21269a8a50a6d32fc3084e38a0
