"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f2abff0f6768323b6b050249c382fb80b20951581d21faad5f470eddec595e44
