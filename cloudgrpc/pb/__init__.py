"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 6909c094d2fe318ee578ac12d01fba6af2e49fcaf3926ad31465135470135581
