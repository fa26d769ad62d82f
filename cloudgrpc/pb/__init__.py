"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: f97925a69f6715404f006551e49299efecf7a9032ddbfbe9f5703baf301a4524
