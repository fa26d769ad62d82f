"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: e31579afa406c0db15ea19d6f5e565718fc54cc3467133a0f6cc7c456015c9ef
