"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 83555809e5b24ee21093482eeef52dcb91ab6994a968ca341d34bb3f79425cee
