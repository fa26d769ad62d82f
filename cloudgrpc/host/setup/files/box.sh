# Fetch CloudGrpc from its drive, and run `cloudgrpc setup node` with these arguments. The gateway adds the lines above.
# With --fetch, only leave a link `release` to what suits this machine, in the current folder.
set -eu
fail() { echo "error: $1" >&2; exit 1; }
is_whole() { echo "$sum" | sha256sum -c --status 2>/dev/null; }
fetch() {
    sum=$(echo "$SUMS" | grep -m 1 -e "$1") || return 1
    file=${sum#* }
    for _ in resumed afresh; do
        is_whole || $WGET --continue --tries=100 --timeout=60 --retry-connrefused --retry-on-http-error=502,503 \
            "$URL$file" || fail "couldn't download $file"
        is_whole && return
        rm "$file"
    done
    fail "$file was damaged during the download"
}

# `uname` is not asked, because a 32-bit Raspberry Pi OS often runs on a kernel that reports 64 bits.
if [ "$(getconf LONG_BIT)" = 32 ]; then
    fail "CloudGrpc needs a 64-bit system, but this one is 32-bit. On a Raspberry Pi 3 or newer, install Raspberry Pi OS (64-bit)."
fi

if [ "${1-}" != --fetch ]; then
    umask 022; mkdir -p /var/lib/cloudgrpc-download; cd /var/lib/cloudgrpc-download
fi
rm -rf release unpacked; mkdir unpacked
# The executable needs the same kind of processor, and a C library that is not older.
if fetch "-linux-$(uname -m).tar.gz" && tar -xzf "$file" -C unpacked --strip-components=1 --no-same-owner &&
    unpacked/cloudgrpc --version </dev/null >&2; then
    file=unpacked
else
    fetch .whl || fail "the server has no release for this machine ($(uname -m))"
fi
ln -s "$file" release
[ "${1-}" != --fetch ] || exit 0

folder=$PWD/unpacked
if [ "$file" != unpacked ]; then
    python=$(command -v python3.15 || echo python3)
    "$python" -Ic "import sys; sys.exit(sys.version_info < (3, 15))" 2>/dev/null ||
        fail "this machine needs Python 3.15 or newer. Install it so that python3.15 is in root's PATH, and try again."
    "$python" -Ic "import ensurepip" 2>/dev/null ||
        { apt-get update && apt-get install --yes "${python##*/}-venv"; } </dev/null
    echo "Installing the Python packages. This takes a few minutes on a Raspberry Pi."
    folder=$("$python" -Ic "import pathlib, sys; sys.path.insert(0, sys.argv[1])
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup.releases import Releases
try:
    print(Releases(pathlib.Path('/opt/cloudgrpc')).add(pathlib.Path(sys.argv[1])))
except SetupFailed as error:
    sys.exit(f'error: {error}')" "$PWD/$file")
fi
cd - >/dev/null
"$folder/cloudgrpc" setup node "$@"
rm -r /var/lib/cloudgrpc-download
