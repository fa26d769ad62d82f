#!/bin/sh
# Create the secrets for a new cluster in ./secrets. Existing secrets are kept.
set -eu
umask 077
mkdir -p secrets
for name in admin.key cluster.key database.password digest.key master.key; do
    [ ! -e "secrets/$name" ] || continue
    openssl rand -base64 32 > secrets/.new
    mv secrets/.new "secrets/$name"
done
echo "No file can be read without $PWD/secrets/master.key. Once the server is running, get a recovery code:"
echo "  docker compose exec gateway cloudgrpc secrets code"
