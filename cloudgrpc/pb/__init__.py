"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a6fa3b1fe44a576075b9719712e053806c5a509e51bb39287e20e3c619c64405
