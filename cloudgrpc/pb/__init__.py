"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: a558a46f1aad8f10f402678859a3850656191b0391cc387320981d55e570a2da
