"""Build the Debian images that booted machines start from. Each image is built once and kept in `CACHE`.

An image has less installed than a new server: no git, compiler, pip or venv. It also differs in these ways:

- A machine can't reach anything outside its test network, so Debian and PyPI packages are stored in mirrors on its
  disk. They aren't installed, and apt hasn't fetched their package lists yet.
- It includes curl, which the tests use to send requests to the server. CloudGrpc itself never runs curl.
- Its systemd timers are disabled, because their daily jobs would use the test's CPUs at random times.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from support.processes.installed_programs import installed, search_path

DEBIAN_12 = "bookworm"
DEBIAN_13 = "trixie"

CACHE = Path("/var/tmp/cloudgrpc-debian")
LOCK = Path(__file__).resolve().parents[3] / "scripts/locks/build.txt"
# The start of a build script. It sets $mirror to the Debian mirror that this machine uses, if there is one.
FIND_MIRROR = """
umask 022
mirror=$(apt-get indextargets --no-release-info --format '$(RELEASE) $(REPO_URI)' 'Component: main' |
    awk '$1 ~ /^(bookworm|trixie|oldstable|stable)$/ && !found++ { print $2 }')
"""
INSTALL = """\
debootstrap --variant=minbase \
    --include=systemd-sysv,dbus,apt-utils,python3,curl,wget,ca-certificates,iproute2,procps,sudo,e2fsprogs \
    "$RELEASE" . "${mirror:-http://deb.debian.org/debian}"
chroot . sh -ec '
    apt-get clean
    apt-get update
    for package in caddy ffmpeg postgresql avahi-daemon systemd-timesyncd ntfs-3g \
        tesseract-ocr tesseract-ocr-fra binutils gcc libc6-dev; do
        apt-get -o Acquire::Retries=5 install --yes --download-only --no-install-recommends $package
    done
    mkdir /var/cache/mirror
    cd /var/cache/mirror
    mv ../apt/archives/*.deb .
    apt-ftparchive packages . > Packages'
echo 'deb [trusted=yes] file:/var/cache/mirror ./' > etc/apt/sources.list
"$PYTHON" -m pip download --quiet --no-deps --require-hashes --only-binary=:all: --requirement "$LOCK" \
    --dest var/cache/wheels
printf '[global]\\nno-index = yes\\nfind-links = /var/cache/wheels\\n' > etc/pip.conf
echo nameserver 127.0.0.1 > etc/resolv.conf
echo server > etc/hostname
rm etc/systemd/system/timers.target.wants/*
: > etc/machine-id
"""
BUILD = FIND_MIRROR + INSTALL
# Download the kernel and udev in a temporary overlay on the image, and collect the files for an initramfs.
BUILD_KERNEL = """\
mkdir scratch
mount -t tmpfs tmpfs scratch
mkdir scratch/upper scratch/work scratch/root
mount -t overlay overlay -o "lowerdir=$SYSTEM,upperdir=scratch/upper,workdir=scratch/work" scratch/root
cp /etc/resolv.conf scratch/root/etc
echo "deb ${mirror:-http://deb.debian.org/debian} $RELEASE main" > scratch/root/etc/apt/sources.list
chroot scratch/root sh -ec '
    apt-get update
    apt-get install --yes --no-install-recommends kmod busybox-static
    apt-get clean
    apt-get install --yes --no-install-recommends --download-only udev
    mkdir -p /out/packages /out/initramfs/modules
    cp /var/cache/apt/archives/*.deb /out/packages
    apt-get download $(apt-cache depends linux-image-amd64 | sed -n "s/ *Depends: //p")
    dpkg-deb --extract linux-image-*.deb /kernel
    cp /kernel/boot/vmlinuz-* /out/vmlinuz
    cp /bin/busybox /out/initramfs
    version=$(ls /kernel/lib/modules)
    depmod --basedir /kernel $version
    modprobe --dirname /kernel --set-version $version --show-depends --all \
        virtio_pci virtio_blk 9pnet_virtio 9p ext4 overlay xhci_pci usb_storage sd_mod |
        while read -r action path _; do
            [ $action = insmod ] && [ ! -e /out/initramfs/modules/${path##*/} ] || continue
            cp $path /out/initramfs/modules
            echo ${path##*/} >> /out/initramfs/modules/order
        done'
cp -a scratch/root/out/. .
"""


def system(release: str) -> Path:
    """Return the image's root folder, building it first if necessary, which takes a few minutes."""
    return _get_cached(release, release, BUILD)


def kernel() -> Path:
    """Return a folder with what Debian 12 needs to boot outside a container: `vmlinuz`, `initramfs` and `packages`."""
    return _get_cached("kernel", DEBIAN_12, f"SYSTEM={system(DEBIAN_12)}{FIND_MIRROR}{BUILD_KERNEL}")


def _get_cached(name: str, release: str, script: str) -> Path:
    digest = hashlib.sha256(script.encode() + LOCK.read_bytes()).hexdigest()
    root = CACHE / f"{name}-{digest[:16]}"
    CACHE.mkdir(mode=0o700, parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            _build(name, release, script, root)
    return root


def _build(name: str, release: str, script: str, root: Path) -> None:
    installed("debootstrap")
    unfinished = CACHE / f"{name}-unfinished"
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir()
    unfinished.chmod(0o755)
    environment = os.environ | {
        "PATH": search_path(),
        "TMPDIR": "/tmp",
        "RELEASE": release,
        "PYTHON": sys.executable,
        "LOCK": str(LOCK),
    }
    # Use a separate mount namespace, so that debootstrap's mounts disappear with it.
    subprocess.run(["unshare", "--mount", "sh", "-ec", script], cwd=unfinished, env=environment, check=True)
    unfinished.rename(root)
