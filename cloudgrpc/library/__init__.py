"""The public Python API. Programs import its names from `cloudgrpc`; the operations themselves are in `client`."""
