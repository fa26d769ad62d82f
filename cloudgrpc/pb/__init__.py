"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 5cd973fe466f30792d9ae99499304ef516cf10fc132fc251076166e7e63410cc
