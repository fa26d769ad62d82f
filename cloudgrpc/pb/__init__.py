"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: c07c8f2598ef48228c4b89edd165b02183ef5575b76e9f689cd2b86d429a7d5c
