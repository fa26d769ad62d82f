"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 83d799afb3cb139b7c608b231c31b0a7f159be1b740d88b3309acefe19e73dc5
