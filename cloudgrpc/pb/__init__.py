"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2f99c30b0255ebfb3d0fc5b97c5c5ab0610b26cd526e3d85572999bcccb6265b
