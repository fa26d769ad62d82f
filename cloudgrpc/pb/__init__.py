"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5405ece8a8ed749c5de3b5d016791504d277d33dcc885e1c2616ee2513cbc528
