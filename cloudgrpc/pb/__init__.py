"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f6f1c59cd77e6234629b50a6716d7ee52671bcdd504be0475ceb9900ac670d60
