"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 47c6ee553ac6d5a19cadd571207fb67a832c66368e5202d469319a287fb63ea2
