"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 169c70e9b1f6a5e7f68518aa82a55c7cb0c820968566196f38b269ab937972bf
