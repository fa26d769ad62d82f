#!/bin/sh
# Run a CloudGrpc command in the image. With no arguments, run a complete server, unless the deployment is set up for a
# gateway only, or /data already contains a gateway's data folder.
set -eu

has_own_settings() {
    [ -n "${CLOUDGRPC_CONFIG:-}${CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT:-}" ] || [ -e config.toml ] || [ -e .env ]
}

if [ $# != 0 ]; then
    exec cloudgrpc "$@"
elif [ -e serve.json ] || [ -e serve.lock ]; then
    exec cloudgrpc serve
elif [ ! -e cloudgrpc-data ] && [ -n "${CLOUDGRPC_URL:-}" ]; then
    exec cloudgrpc serve
elif has_own_settings; then
    exec cloudgrpc gateway --host 0.0.0.0
elif [ -e cloudgrpc-data ]; then
    # A gateway that other machines can reach needs TLS.
    cloudgrpc certs init --yes
    exec cloudgrpc gateway --host 0.0.0.0
else
    exec cloudgrpc serve
fi
