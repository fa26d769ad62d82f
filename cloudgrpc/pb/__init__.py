"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8ede29f8d135b2909f13dfd97f60d8bc7407db08be232733144256a99906a694
