"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b8b27b5ccd303d8c3eabd0ef994cdd7de05ad44d8c2f0fd33259ff97b56c0210
