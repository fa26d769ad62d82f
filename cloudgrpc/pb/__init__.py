"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 570980c4105898f81bba7e53d0f139f68d92fa27cb2e60a2fc6791595e2b5465
