"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 7cf5bed18bf956aab327f4cfdfd1bec16fb100ccdd6f7d3814a72756ff930fe5
