"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f26df82c2fca1d4a9f59bc0254d36f21f066b6ef360ea40abef5119b1ae15cb7
