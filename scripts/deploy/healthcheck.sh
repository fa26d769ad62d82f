#!/bin/sh
# The image's health check. It only asks whether the server responds, because Traefik stops routing to an unhealthy
# container, and a server with full disks can still be read. On a separate node, this requires --http-port 9090.
set -eu
port=9090
if [ -e /data/serve.json ] || [ -e /data/serve.lock ]; then
    # A new server must first pass its file test, so that `docker compose up --wait` waits for the sign-in link.
    if grep -qs '"is_first_start": true' /data/serve.json; then
        grep '"problem":' /data/serve.json
        exit 1
    fi
    port=${CLOUDGRPC_HTTP_PORT:-0}
    if [ "$port" = 0 ]; then
        exec cloudgrpc serve --check
    fi
fi
# This runs twice a minute, and importing urllib would take several times as long as the rest.
exec python3 -I -S -c '
import socket, sys
with socket.create_connection((b"127.0.0.1", sys.argv[1]), timeout=20) as connection:
    connection.sendall(b"GET /healthz HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n")
    sys.exit(not connection.makefile("rb").read().startswith(b"HTTP/1.1 200"))
' "$port"
