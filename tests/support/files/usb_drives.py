"""Mount a small, real disk with a Windows file system."""

from __future__ import annotations

import os
import subprocess
from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest

from support.processes.installed_programs import installed
from support.processes.program import run_to_end

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

PROGRAMS = {"exfat": ("mkfs.exfat", "mount.exfat-fuse"), "ntfs": ("mkfs.ntfs", "ntfs-3g")}


@contextmanager
def mounted_stick(folder: Path, kind: str) -> Iterator[Path]:
    """Create `folder` and mount an empty 8 MiB disk there for the duration of the block."""
    mkfs, mount = map(installed, PROGRAMS[kind])
    losetup = installed("losetup")
    folder.mkdir()
    image = folder.with_suffix(".image")
    image.write_bytes(bytes(8 << 20))
    device = run_to_end([losetup, "--find", "--show", str(image)], text=True).stdout.strip()
    if not device:
        (pytest.fail if os.environ.get("CI") else pytest.skip)("needs root and a loop device")
    try:
        subprocess.run([mkfs, device], capture_output=True, check=True)
        subprocess.run([mount, device, folder], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    finally:
        # The device isn't actually detached until the disk is unmounted.
        run_to_end([losetup, "--detach", device])
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
