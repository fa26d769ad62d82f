"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b0a4e14e5e49e4c02bb1ac262d85ff97601e4e966efbad64be2a848e68ae4d3c
