"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 72a267b19cef0af67316e95cf94b05a17984b495c204ad01177ed89e833487c0
