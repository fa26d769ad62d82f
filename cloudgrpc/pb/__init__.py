"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 4065aa1c0e2a8873be702835c89431150add6cffc80848cc0a976bd642f50e49
