#!/bin/sh
# Run a command of the program in the image. Without one, run a gateway that other machines can reach.
set -eu
if [ $# = 0 ]; then
    # That needs TLS, unless the operator's own settings decide.
    if [ -z "${CLOUDGRPC_CONFIG:-}${CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT:-}" ] && [ ! -e config.toml ] && [ ! -e .env ]; then
        cloudgrpc certs init ${DRIVE_NAME:+--name "$DRIVE_NAME"} --yes
    fi
    set -- gateway --host 0.0.0.0
fi
exec cloudgrpc "$@"
