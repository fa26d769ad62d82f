"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 760e1556f40e5c02cab759cb9e623fcbc202b5cdd5ca839be0089cd67827bff6
