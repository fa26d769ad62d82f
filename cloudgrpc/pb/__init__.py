"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6f668affc8f4c6c9a70ecf8101b38c589d8aa3de0279cb77e7d9587627f29ba0
