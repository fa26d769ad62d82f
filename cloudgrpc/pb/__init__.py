"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: c59a2e36a916ed439417b6301744bace29dafa5dddcaea3826d13aed2324a5da
