"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 0e51dd32126297b58d82280d57e3b60d5f9b4bced144cd7da6a9bb4adb92aaa2
