"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 537641debdee043da8efaf8258d0f1c6a5a32574020ebf1fddf93149c539092f
