"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 9265b3e7b4709173242634defb24dc00987697406ed4ce24cc83b6c92084cb31
