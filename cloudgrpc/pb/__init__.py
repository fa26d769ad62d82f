"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 31c703d9f7ee4e86bfe2775c599a3e1c0c34f744d7d246185b5af887a4f88889
