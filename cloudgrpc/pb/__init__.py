"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: d33883c2cc499023fac4411f1d407833fa1539f4eb8a8645213b8ae7906a2cc1
