"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a8acd7f2084f8e975ca9ea24f5988bf3ade037a96ff229bf9b3e2330f017b672
