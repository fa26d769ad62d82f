"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: dbe079222f4c992f6a6ac42e2c0119326d03a24f06ff0fcd63e4416f5fd58ae2
