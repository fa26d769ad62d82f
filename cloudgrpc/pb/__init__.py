"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 00b620efef4c4e19b340009c2bae9e97e616bb3d41ca0e3ad9f2fcc8675f07d0
