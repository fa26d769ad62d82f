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
echo "Keep a copy of $PWD/secrets elsewhere. Without master.key no file can be read."
