"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 116122b49585393b2133385b3f80859a2af83ba84262f8a6f463a75cc9920b27
