"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b39f962bf9ccf82c41294df1488959064d3388bf1687b98d5a89c7d645680c39
