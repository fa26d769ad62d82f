"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6c739958036f96c9e87b0cd0b5ff9e6bd3cc6498661898ee4605d9b83b981a13
