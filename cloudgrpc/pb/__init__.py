"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b3da61e0016cd783b462b5824e32603e7a44ace4e1b7908aafc2b42eb51926f4
