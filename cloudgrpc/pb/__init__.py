"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 88c6bfa933618717da8840312d151e17f4b562bc5c3daa84305344f02b86e331
