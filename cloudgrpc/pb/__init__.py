"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 542c9d35126e623abf8e715a18425bd074b3caaffa324bf90474c867e649d7ab
