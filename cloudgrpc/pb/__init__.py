"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 723952d49a221fc32c616f17ab9d55cfe6c3278137d8f71c9c1165ecda887032
