"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: ba3bea70deedba76727f0b951d1cdef4c738d420c26a86a0f48ad33ce28873d0
