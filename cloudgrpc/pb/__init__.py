"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: c891c93f8ab6470d74ab9beb115b2a0a841d72e591e20bf8629582f82c335211
