"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f38f1f7af9def3d7aaa22efb337522dd8dfa52b9d3064563c822e58b7fadc5d0
