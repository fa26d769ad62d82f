"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f58d594264da2a09967c51206142c0dddd8af886e2c2a19c5d3c1e806edfdec2
