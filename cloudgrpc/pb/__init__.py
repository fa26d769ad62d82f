"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: ac1152d015b493374ab855da649ba7e665599cb3d19a6fdf19112646c6e53fe4
