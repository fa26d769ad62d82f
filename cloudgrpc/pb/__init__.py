"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5c613708560f94b05761e2cacbbed8d7935662624be68c616cc0cd05adcaaecb
