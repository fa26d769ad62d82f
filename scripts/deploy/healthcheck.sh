#!/bin/sh
# The image's health check. A complete server must be able to store and read a file.
set -eu
if [ -e /data/serve.json ]; then
    exec cloudgrpc serve --check
fi
# A separate gateway or node only has to respond. On a node, this requires --http-port 9090.
exec python3 -c "from urllib.request import urlopen; urlopen('http://127.0.0.1:9090/healthz', timeout=5)"
