"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: e5d8f1f26979af638e1ad7331826d6467933af594bf1e780cbd4794ec7df5954
