"""`cloudgrpc serve`: a complete server in the foreground, without root or systemd."""
