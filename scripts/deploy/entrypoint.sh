#!/bin/sh
# Run a CloudGrpc command in the image. With no arguments, run a gateway that other machines can reach.
set -eu
if [ $# = 0 ]; then
    # A reachable gateway needs TLS, so create certificates unless the admin has provided their own settings.
    if [ -z "${CLOUDGRPC_CONFIG:-}${CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT:-}" ] && [ ! -e config.toml ] && [ ! -e .env ]; then
        cloudgrpc certs init ${DRIVE_NAME:+--name "$DRIVE_NAME"} --yes
    fi
    set -- gateway --host 0.0.0.0
fi
exec cloudgrpc "$@"
