"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f67566824186d337ac2e617dfdd19cf77cfca6417d064687eec3a3070652d137
