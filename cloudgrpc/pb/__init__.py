"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 1719dc3c6058cb24771776ee7b71432b37d7b3f5c742ff2df14020dc8ca21a34
