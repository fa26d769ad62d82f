"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1ddc60b99f4391f28526b38300c929ece93ec7802bfebda3535e26f8e515c622
