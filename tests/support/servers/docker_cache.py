"""Download what the tests' Docker engine needs, and keep it in `CACHE`.

The engine can't reach a registry, so the base images are replaced by stand-ins made from Debian 12: Python 3.11
(for earlier releases), a copy of the tests' Python, PostgreSQL 15 and nginx 1.22. They tell us nothing about the
official images' own start-up scripts. Builds get their Debian and PyPI packages from `MIRROR`.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from support.faults.namespaces import HOME_ADDRESS
from support.processes.installed_programs import installed, search_path
from support.releases.executable import choose_python
from support.servers.debian import FIND_MIRROR

CACHE = Path("/var/tmp/cloudgrpc-docker")
DOWNLOADS = CACHE / "downloads"
# Debian's Docker packages, unpacked instead of installed.
PROGRAMS = DOWNLOADS / "programs"
COMPOSE = DOWNLOADS / "compose/bin/docker-compose"
BASE_SYSTEM = DOWNLOADS / "system.tar"
MIRROR = DOWNLOADS / "mirror"
MIRROR_ADDRESS = (HOME_ADDRESS, 8099)
# The engine's images and build cache.
ENGINE_DATA = CACHE / "engine"

DOWNLOAD = (
    FIND_MIRROR
    + r"""
debootstrap --variant=minbase --include=python3-venv,ca-certificates,tzdata,netbase \
    bookworm system "${mirror:-http://deb.debian.org/debian}" > /dev/null
chroot system sh -ec '
    apt-get clean
    apt-get -qq update
    apt-get -qq -o Acquire::Retries=5 install --download-only --no-install-recommends \
        ffmpeg gettext-base nginx postgresql tesseract-ocr tesseract-ocr-fra
    cd /tmp
    apt-get -qq -o Acquire::Retries=5 download containerd docker.io runc tini \
        iptables libip4tc2 libip6tc2 libnetfilter-conntrack3 libnfnetlink0 libxtables12'

for package in system/tmp/*.deb; do dpkg-deb --extract "$package" programs; done
ln -s xtables-nft-multi programs/usr/sbin/iptables
ln -s xtables-nft-multi programs/usr/sbin/ip6tables
[ -e programs/usr/bin/docker-init ] || ln -s tini-static programs/usr/bin/docker-init
micromamba create --quiet --yes --channel conda-forge --prefix "$PWD/compose" docker-compose

mkdir -p mirror/debian mirror/pypi
mv system/var/cache/apt/archives/*.deb mirror/debian
(cd mirror/debian && dpkg-scanpackages . > Packages)

echo "deb [trusted=yes] http://$HOST:$PORT/debian ./" > system/etc/apt/sources.list
printf '[global]\nno-index = yes\ntrusted-host = %s\nfind-links = http://%s:%s/pypi/\n' "$HOST" "$HOST" "$PORT" \
    > system/etc/pip.conf
echo force-unsafe-io > system/etc/dpkg/dpkg.cfg.d/no-flush
tar --create --file system.tar --directory system --exclude './tmp/*' --exclude './var/cache/apt/*.bin' \
    --exclude './var/lib/apt/lists/*' --exclude './usr/share/doc/*' --exclude './usr/share/locale/*' .
rm -r system
"""
)


def download_engine() -> None:
    """Fill `DOWNLOADS` unless it's up to date, which takes a few minutes. The caller must lock the cache."""
    marker = DOWNLOADS / _digest(DOWNLOAD.encode())
    if marker.exists():
        return
    for program in ("debootstrap", "dpkg-scanpackages", "micromamba"):
        installed(program)
    for folder in (DOWNLOADS, ENGINE_DATA):
        shutil.rmtree(folder, ignore_errors=True)
    DOWNLOADS.mkdir()
    host, port = MIRROR_ADDRESS
    environment = os.environ | {"PATH": search_path(), "TMPDIR": "/tmp", "HOST": host, "PORT": str(port)}
    # Use a separate mount namespace, so that debootstrap's mounts disappear with it.
    subprocess.run(["unshare", "--mount", "sh", "-ec", DOWNLOAD], cwd=DOWNLOADS, env=environment, check=True)
    marker.touch()


def download_wheels(source: Path) -> None:
    """Add the Python packages that a source tree's Dockerfile installs to the mirror."""
    locks = [path for name in ("run", "msword") if (path := source / f"scripts/locks/{name}.txt").exists()]
    marker = DOWNLOADS / _digest(b"".join(lock.read_bytes() for lock in locks))
    if marker.exists():
        return
    download = [sys.executable, "-m", "pip", "--python", choose_python(source), "download", "--quiet", "--no-deps"]
    download += ["--only-binary=:all:", "--dest", str(MIRROR / "pypi")]
    subprocess.run([*download, "--require-hashes", *(f"--requirement={lock}" for lock in locks)], check=True)
    subprocess.run([*download, "setuptools"], check=True)
    marker.touch()


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]
