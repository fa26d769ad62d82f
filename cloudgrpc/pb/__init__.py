"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: ad7a87ac79afe8a2a149d0fa53cf377b18a490b90d686cdd6051f56970d1c66f
