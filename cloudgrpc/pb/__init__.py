"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 7e4f89449f6f2922e525c063e97c2ed90865b7a7a2c6a1ab9c05ac0ca2804d47
