"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 02402fe0b4da0f8c9281847dd756424294ab96b2be62d4f335217e902c121d0d
