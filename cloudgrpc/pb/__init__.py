"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2575a005bb9408caa7723da5735a39aecc5bdc152d25ac9c3cd6428eeafe8586
