"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: fa72c5879e1b35f937918bf0b9d07270b4bac19e2a03501550ed52af4f66e682
