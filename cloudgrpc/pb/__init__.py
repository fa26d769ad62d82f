"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a10bbdccb303ff5de6ebc545c008baad20b7526176f0190044f4c3ad31cc1c9d
