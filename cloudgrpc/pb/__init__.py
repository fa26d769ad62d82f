"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: edb853fe37c41e91fe670bb26766f76c3cac5dfd9826437d57f8d47981e753c2
