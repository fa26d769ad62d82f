"""The public Python API. Programs import its names from `cloudgrpc`; the operations themselves are in `client`.

This folder is at the top because the manual names it. It may import `client` and below, but not `client.terminal`.
"""
