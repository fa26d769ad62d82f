"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: c0301e04635bd504dfe93be7946a9afb6f27df6fa3f4bbbfaef227d277979b59
