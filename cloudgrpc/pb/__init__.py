"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 149d0981b46fc347528d3784e966c3f24531a995b222106e63a33d6911c410d7
