"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 14a715f0e6dff95de1a90f242b43b67fe2a068c672312d690247df9766bc4740
