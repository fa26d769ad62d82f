"""The admin commands: `admin`, `certs` and `secrets`. They call the gateway like any other client."""
