#!/bin/sh
# Create the secrets of a new drive in the folder `secrets` here. Existing ones stay.
set -eu
umask 077
mkdir -p secrets
for name in admin.key cluster.key database.password digest.key master.key; do
    [ ! -e "secrets/$name" ] || continue
    openssl rand -base64 32 > secrets/.new
    mv secrets/.new "secrets/$name"
done
echo "Keep a copy of $PWD/secrets elsewhere. Without master.key no file can be read."
