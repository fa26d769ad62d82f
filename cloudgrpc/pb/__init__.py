"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 65cb56210011c158b67ecad39264fbe85c6d105e0d650fed0d85f2c2238b32ca
