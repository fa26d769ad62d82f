"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 484ce00f3ded91c659646d78d1b45967ce4fe0b0f5403d287da04dc01c044c55
