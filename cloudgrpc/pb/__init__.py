"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 50136da08ceb758fba09ad4206da1d1f98ff310a78c088278f2d56224a1274d0
