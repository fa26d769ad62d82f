"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a49a9f2ed71234e33d3b823c4d12ba437877296f6b3726b121c4955ee43dc452
