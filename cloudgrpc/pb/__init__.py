"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2ea86c335866ee4d7413c99d2aef53f01b91cc39435eb02594e1fb57e9ce0074
