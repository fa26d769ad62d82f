"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 06e45871ba7bc8f36d2dc8e5d9fdef370f69098deaff798f64cf4b0ac60a4aa1
