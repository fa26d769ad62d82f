"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 63de4f9a073d92892b9742c705f8e9dc2c4a8eb032ded3c7e16a2414442a738b
