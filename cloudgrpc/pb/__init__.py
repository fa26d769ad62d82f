"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 7aa81e5956e6f7a7d443cc30a032dd7c27146073fb507300e95ed9b9c09ac45d
