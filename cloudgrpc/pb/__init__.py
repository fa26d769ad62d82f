"""Generated from proto/ by scripts/generate.py; never edited."""

# sha256 of the proto: 8d9b225026b4663b3d8269e55ee8d05a14f57ba9bdadb52a928a2f71a227573d
