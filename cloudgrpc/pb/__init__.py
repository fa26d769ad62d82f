"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 70a5c56d3f43cd3cdf70134c6ca0476e1cb60d67114acc8a6f3770a750d95519
