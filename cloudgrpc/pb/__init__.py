"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8cda0e3965a8c69fdc19cfaad22fba01ac732ec43511653b16dd9facdef4b498
