"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: aa5176324d1a88adc46ff6e9261fddf753359830a4be4eb127df3acce78343f1
