"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6f3ab7854c074ccd7d4c2deba7ef695e982447c55e446556c04eb8492bb40dd8
