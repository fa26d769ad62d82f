"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5c8167b7e39775c76b6c655f136a05072c7d18f0d2552f104c11cb5472d5f3d8
