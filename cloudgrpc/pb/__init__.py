"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1360a9eadbcc3d202ff0067f279b77c975c768b77746093dd06aa0a4afb9d81f
