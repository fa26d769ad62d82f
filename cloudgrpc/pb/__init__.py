"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 25758bc97897b82bae5de75f14e292dce6371563053652601efd38d098c6d11f
