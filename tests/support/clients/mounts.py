"""Run WebDAV clients, and mount a drive with davfs2 or rclone."""

from __future__ import annotations

import os
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from support.processes.installed_programs import installed, search_path
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator


def run(home: Path, program: str, *words: object, typed: str = "", **settings: str) -> str:
    """Run a client without the developer's own settings and proxies, and return its output."""
    command, environment = [program, *map(str, words)], _environment(home, program) | settings
    result = subprocess.run(command, input=typed.encode(), capture_output=True, cwd=home, env=environment, check=False)
    output = (result.stdout + result.stderr).decode(errors="replace")
    assert result.returncode == 0, output
    return output


@contextmanager
def davfs2(home: Path, address: str, key: str, delay_s: int = 0) -> Iterator[Path]:
    """Mount a WebDAV URL with davfs2.

    `delay_s`: how long to wait before uploading a closed file. davfs2's own default is 10.
    """
    mounted, settings = make_mount_point(home), home / "davfs2.conf"
    settings.write_text(f"delay_upload {delay_s}\nbuf_size 64\n")  # new kernels' listings overflow the default
    run(home, "mount.davfs", address, mounted, "-o", f"conf={settings},username=ada", typed=f"{key}\n")
    try:
        yield mounted
    finally:
        # If another test creates a mount namespace in the meantime, that namespace gets a copy of the mount. Only
        # --force unmounts the copy too.
        run(home, "umount", "--internal-only", "--force", mounted)
        wait_until(lambda: not any(Path("/var/run/mount.davfs").glob(f"*{mounted.name}.pid")))  # finishes uploads
        for cache in Path("/var/cache/davfs2").glob(f"*{mounted.name}*"):
            shutil.rmtree(cache, ignore_errors=True)


@contextmanager
def rclone_mount(home: Path, address: str, key: str, *options: str) -> Iterator[Path]:
    mounted = make_mount_point(home)
    command = ["rclone", "mount", ":webdav:", str(mounted), *rclone_options(address, key), *options]
    with subprocess.Popen(command, env=_environment(home, "rclone")) as rclone:
        try:
            wait_until(lambda: mounted.is_mount() or rclone.poll() is not None)
            assert mounted.is_mount()
            yield mounted
        finally:
            rclone.terminate()  # rclone unmounts when it exits


def rclone_options(address: str, key: str) -> tuple[str, ...]:
    return "--webdav-url", address, "--webdav-vendor=owncloud", "--webdav-bearer-token", key


def _environment(home: Path, program: str) -> dict[str, str]:
    installed(program)
    return {"PATH": search_path(), "HOME": str(home), "LC_ALL": "C.UTF-8"}


def make_mount_point(home: Path) -> Path:
    if os.geteuid() or not Path("/dev/fuse").exists():
        pytest.skip("mounting needs root and /dev/fuse")
    mounted = home / f"drive{os.urandom(4).hex()}"
    mounted.mkdir()
    return mounted
