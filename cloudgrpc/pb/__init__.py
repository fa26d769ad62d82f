"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 0425b92dc3ba7a5a0e42d706d1953df1cc46ff55926184621c17b3a43963b7db
