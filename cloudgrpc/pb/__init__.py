"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: d53ad74267d2f3d4c3cb5ef8a34bdaf2491cd075d264247aa49075799a95bd0e
