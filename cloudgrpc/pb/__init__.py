"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 014bdcd13bd6dac9b56c793d9bdee7aefb70e9b531178b2ebe6fd7f05307ea46
