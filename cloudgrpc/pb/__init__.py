"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 85a9352e1942df8848f21a402c4c5d50823515436c22391ca67594e18eb51db2
