"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 2ac0b4afb084eba0972f5e16ed1cfcfeac03c1b3d439fa994b989766dc660207
