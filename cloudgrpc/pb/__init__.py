"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1517306e4a662ee123f66a56c2ea63fbc675f05dd7506d2dcab35bf00e5bdb35
