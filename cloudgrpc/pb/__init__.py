"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: be969fc567dcc43d1da94cd116f59c51293ac672846331d4a68d819c4c65136c
