"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 75484b69684d43528c5602790ea4185df46b6255fd0fba318246dd589fa2df2d
