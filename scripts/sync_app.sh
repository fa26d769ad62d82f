#!/usr/bin/env bash
# Unpack the current nextcloudcmd and its libraries into a folder for tests/apps, without installing anything on this
# machine. The packages come from the testing suite on apt's configured Debian mirror. An older version is replaced.
set -euo pipefail
folder=${TEST_SYNC_APP:-/var/tmp/cloudgrpc-sync-app}

# This reads only the configuration, so it also works before the first `apt-get update`.
mirror=$(apt-get indextargets --no-release-info --format '$(RELEASE) $(REPO_URI)' 'Component: main' |
    awk '$1 ~ /^(bookworm|trixie|forky|sid|oldstable|stable|testing|unstable)$/ && !found++ { print $2 }')
[ -n "$mirror" ] || { echo "apt is configured with no Debian mirror." >&2; exit 1; }
work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{lists/partial,archives/partial,none,app}
touch "$work/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror testing main" > "$work/sources.list"
apt_options=(
    -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/none"
    -o Dir::State::Lists="$work/lists" -o Dir::State::Status="$work/status" -o Dir::Cache="$work"
    -o Acquire::Languages=none -o Debug::NoLocking=true -o APT::Sandbox::User="$(id -un)"
)
apt-get "${apt_options[@]}" update
apt-cache "${apt_options[@]}" show --no-all-versions nextcloud-desktop-cmd | grep '^Version:' > "$work/app/version"
if cmp -s "$work/app/version" "$folder/version"; then
    exit 0
fi
apt-get "${apt_options[@]}" install -y --download-only --no-install-recommends nextcloud-desktop-cmd
for package in "$work"/archives/{lib,nextcloud,zlib}*.deb; do
    dpkg-deb -x "$package" "$work/app"
done

cat > "$work/app/nextcloudcmd" << 'END'
#!/bin/sh
root=$(dirname "$0")
libraries=$(echo "$root"/usr/lib/*-linux-gnu)
export QT_PLUGIN_PATH="$libraries/qt6/plugins"
exec "$libraries"/ld-linux*.so.? --library-path "$libraries:$libraries/nextcloud:$libraries/libproxy:$libraries/pulseaudio" \
    "$root/usr/bin/nextcloudcmd" "$@"
END
chmod +x "$work/app/nextcloudcmd"
"$work/app/nextcloudcmd" --version
if [ -x "$folder/nextcloudcmd" ]; then
    mv -T "$folder" "$work/older"
fi
mv -T "$work/app" "$folder"
