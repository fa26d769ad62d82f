"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f7f5fbbb26a4b376ea4e3496dd1e65e59963cc0a30d364ca186d8228fc2a3152
