"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 87712ab6443b7a74b985186953a1845bca0275e29ef820dd0cb3ebd1ba5bb2c7
