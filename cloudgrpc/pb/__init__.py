"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 7ae1610671eb2d7424d0154f23cb9c80eba75e7cc0137968dabaa3394bfb9cbb
