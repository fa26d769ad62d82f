"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6e2c98368acf84cf0963b2f1febec40415496ca765c8ef81104db8ab984816ca
