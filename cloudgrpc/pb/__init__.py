"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: b23c20617900379881fd7bd315b9220294603aa08b8fde3dcb4073ff73677599
