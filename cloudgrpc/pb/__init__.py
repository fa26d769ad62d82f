"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2bcd25627600140cc7b3021633d3f6e89e94b1733059cdcff6e4826b47b4cfab
