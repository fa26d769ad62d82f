"""`cloudgrpc secrets`: manage the secrets in this machine's data folder."""
