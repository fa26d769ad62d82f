"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 988b9136103386f1b0d26235be60f8901d057f0349d05f16bb761d6d31c96dfe
