"""Boot Debian 12 with its real systemd in qemu, without any network but its own loopback device.

The guest's clock counts its instructions, so its timeouts do not depend on the speed of this machine.
The system is built once, and kept in CACHE.
"""

from __future__ import annotations

import base64
import hashlib
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from support.installed import search_path
from support.servers.machines import ROOT

if TYPE_CHECKING:
    from support.faults.namespaces import Namespace

CACHE = Path("/var/tmp/cloudgrpc-guest")
LOCK = ROOT / "scripts/locks/run.txt"
PARTS = ("cloudgrpc", "config.toml", "LICENSE", "pyproject.toml")
GIVEN = "/opt/given"  # where the guest finds the folder that a test has filled
BUILD = f"""
mirror=$(apt-get indextargets --no-release-info --format '$(RELEASE) $(REPO_URI)' 'Component: main' |
    awk '$1 ~ /^(bookworm|trixie|oldstable|stable)$/ && !found++ {{ print $2 }}')
test -n "$mirror"
debootstrap --variant=minbase --include=systemd-sysv,python3,caddy,pebble,curl,wget,ca-certificates,iproute2,procps \
    bookworm root "$mirror"
chroot root sh -ec 'apt-get update; cd /tmp
    apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: //p")'
dpkg-deb --fsys-tarfile root/tmp/linux-image*.deb | tar -xO --wildcards './boot/vmlinuz*' > kernel
"$PYTHON" -m pip install --quiet --no-compile --no-deps --require-hashes --only-binary :all: --python-version 3.11 \
    --target root/usr/local/lib/python3.11/dist-packages -r "$LOCK"
chroot root python3 -m compileall -q --invalidation-mode unchecked-hash /usr/local/lib/python3.11
mkdir root{GIVEN}
printf '#!/bin/sh\\nmount -t devtmpfs dev /dev\\nmount -r /dev/nvme0n2 {GIVEN}\\n. {GIVEN}/boot\\n' > root/boot/init
chmod 755 root/boot/init
rm -f root/tmp/*.deb root/var/cache/apt/archives/*.deb root/etc/resolv.conf
mkfs.ext4 -q -E lazy_itable_init=0 -d root disk 4G
"""
# Without udev and the like, the boot takes a seventh of the time. Each line on the second serial port is a script.
BOOT = """
export PATH=/usr/sbin:/usr/bin
cd /etc/systemd/system
for unit in systemd-udevd systemd-udev-trigger ldconfig systemd-binfmt systemd-logind getty-static e2scrub_reap; do
    ln -sf /dev/null $unit.service
done
rm -rf /lib/systemd/system-generators timers.target.wants
echo 127.0.0.1 localhost drive.example.org acme.example.org > /etc/hosts
touch /etc/.updated /var/.updated
for name in ffmpeg heif-convert; do ln -sf /bin/false /usr/local/bin/$name; done  # so that `setup` installs nothing
cat > /usr/local/sbin/obey << 'END'
exec <> /dev/ttyS1 >&0 2>&1
stty raw -echo
printf '\\nexit=0\\n'
while read -r line; do
    echo "$line" | base64 -d > /run/script
    sh -e /run/script < /dev/null 2>&1 | sed 's/^/|/'
    printf '\\nexit=%s\\n' "${PIPESTATUS[0]}"
done
END
cat > obey.service << 'END'
[Service]
ExecStart=/bin/bash /usr/local/sbin/obey
WorkingDirectory=/srv
Environment=HOME=/root LANG=C.UTF-8
END
ln -sf ../obey.service multi-user.target.wants/
cd /
exec /lib/systemd/systemd
"""
LAUNCHER = """#!/usr/bin/python3
import os, sys
sys.path[0] = os.environ["PYTHONPATH"] = "{source}"
from cloudgrpc.cli import main
main()
"""


def add_release(given: Path, name: str, commit: str = "") -> str:
    """Put the program of a commit, or of the working tree, among the given files. Return its command in the guest."""
    (source := given / name / "source").mkdir(parents=True)
    if commit:
        archive = subprocess.check_output(["git", "archive", commit, *PARTS], cwd=ROOT)
        subprocess.run(["tar", "-xC", source], input=archive, check=True)
    else:
        subprocess.run(["cp", "-r", *PARTS, source], cwd=ROOT, check=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", source], check=True)
    (program := given / name / "cloudgrpc").write_text(LAUNCHER.format(source=f"{GIVEN}/{name}/source"))
    program.chmod(0o755)
    return f"{GIVEN}/{name}/cloudgrpc"


class Guest:
    """A server with one core and 1 GB. `console`: the file that gets what is written to its /dev/console."""

    def __init__(self, network: Namespace, folder: Path, given: Path) -> None:
        self._qemu = [*network.prefix, _needed("qemu-system-x86_64", "qemu-system-x86")]
        self._system, self._folder, self.console = _system(), folder, folder / "console"
        self._process: subprocess.Popen[bytes] | None = None
        (given / "boot").write_text(BOOT)
        _run(f"chmod -R a+rX {given}; mkfs.ext4 -q -d {given} given.disk 300M; cp {self._system}/disk .", folder)

    def boot(self) -> None:
        words = f"""
            -nodefaults -accel tcg -icount shift=0 -m 1024 -display none -no-reboot -kernel {self._system}/kernel
            -chardev file,id=console,path=console,append=on -serial chardev:console -serial stdio
            -drive if=none,id=root,format=raw,file=disk -drive if=none,id=given,format=raw,file=given.disk
            -device nvme,serial=1 -device nvme-ns,drive=root,nsid=1 -device nvme-ns,drive=given,nsid=2
        """
        kernel = "root=/dev/nvme0n1 rootwait rw init=/boot/init console=ttyS0 quiet panic=-1 mitigations=off"
        command = [*self._qemu, *words.split(), "-append", kernel]
        self._process = subprocess.Popen(command, cwd=self._folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._answer()

    def sh(self, script: str) -> str:
        """Run shell commands as root in /srv, and return all that they print."""
        print(f"{time.strftime('%X')} $ {script}", flush=True)
        exit_code, output = self._ask(script)
        assert exit_code == 0, f"{script}\n{output}\n{self._ask('journalctl --no-pager -n 80 | cut -c 1-300')[1]}"
        return output

    def cut_power(self) -> None:
        """Lose all that the guest has not given to its disk."""
        if self._process:
            with self._process:
                self._process.kill()
        self._process = None

    def _ask(self, script: str) -> tuple[int, str]:
        self._process.stdin.write(base64.b64encode(script.encode()) + b"\n")
        self._process.stdin.flush()
        return self._answer()

    def _answer(self) -> tuple[int, str]:
        output = ""
        for line in self._process.stdout:
            if line.startswith(b"exit="):
                return int(line[5:]), output
            output += (text := line[1:].decode(errors="replace"))
            print(text, end="", flush=True)
        raise AssertionError(f"the guest has stopped:\n{output}\n{self.console.read_text(errors='replace')[-3000:]}")


def _needed(program: str, package: str) -> str:
    """Fail without the program, because nothing else tests with the real systemd."""
    path = shutil.which(program, path=search_path())
    return path or pytest.fail(f"the guest needs {program}; on Debian: apt-get install {package}", pytrace=False)


def _system() -> Path:
    """Return the folder with the kernel and the disk. Build it if it is not there."""
    folder = CACHE / hashlib.sha256(BUILD.encode() + LOCK.read_bytes()).hexdigest()[:16]
    if platform.machine() != "x86_64":
        pytest.skip("needs an x86 machine to build the guest")
    if not folder.exists():
        _needed("debootstrap", "debootstrap")
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as aside:
            _run(f"{BUILD}\nmkdir built; mv kernel disk built", Path(aside))
            shutil.move(Path(aside, "built"), folder)
    return folder


def _run(script: str, folder: Path) -> None:
    """The mounts of debootstrap end with its namespace."""
    environment = {**os.environ, "PATH": search_path(), "PYTHON": sys.executable, "LOCK": str(LOCK), "TMPDIR": "/tmp"}
    subprocess.run(["unshare", "--mount", "sh", "-ec", f"umask 022; {script}"], cwd=folder, env=environment, check=True)
