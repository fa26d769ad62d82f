"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 4e8b4316fc60ca3abf59532d539fe5add9e16344cd9490fc9ac1bb10f65c28ca
