"""Copy the program to each local data disk, so that files can be recovered with just a disk and the recovery code."""

from __future__ import annotations

import os
import shutil
import sys
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.errors import LocalFile
from cloudgrpc.host.setup import local_nodes, machine, node
from cloudgrpc.host.setup.releases import DOWNLOADS_FOLDER
from cloudgrpc.node import disk_readme

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

# Contains the name of the copied release. It's written last, so an interrupted copy is retried.
RELEASE_FILE = "release"


def add_steps(plan: machine.SetupPlan, new_nodes: Sequence[local_nodes.NewNode]) -> None:
    """Add a copy step for each mounted disk that doesn't have this release."""
    stores = filter(None, map(node.get_disk, local_nodes.read_installed()))
    folders = {store.parent for store in stores} | {new.disk.folder for new in new_nodes if not new.disk.is_system}
    for folder in sorted(folders):
        release = machine.RELEASES.folder_for(machine.running_release())
        copy = folder / disk_readme.PROGRAM_FOLDER
        if not node.find_missing_mount(folder) and _is_outdated(copy, release):
            description = tr("save a copy of CloudGrpc in {path}, so that your heirs can recover the files", path=copy)
            plan.add(description, partial(_copy_release, release, copy))


def _is_outdated(copy: Path, release: Path) -> bool:
    try:
        return machine.read(copy / RELEASE_FILE) != release.name
    except OSError:
        # The disk is broken. Its node will report that.
        return False


def _copy_release(release: Path, copy: Path) -> None:
    """Replace the old copy once the new one is fully on disk. If the disk is full, only print a warning."""
    staging = copy.with_name(f".{copy.name}.new")
    try:
        # Only root and the node can open the node's folder, so put a copy of the note next to it too.
        machine.write(copy.with_name(disk_readme.FILE_NAME), disk_readme.build_content())
        shutil.rmtree(staging, ignore_errors=True)
        if getattr(sys, "frozen", False):
            shutil.copytree(release, staging, symlinks=True, ignore=shutil.ignore_patterns(DOWNLOADS_FOLDER))
        else:
            # This release is a virtual environment, which only runs where it was installed. Copy the installation files
            # offered to remote nodes instead, since they work anywhere.
            staging.mkdir()
            for file in release.glob(f"{DOWNLOADS_FOLDER}/*"):
                shutil.copy(file, staging)
        os.sync()
        shutil.rmtree(copy, ignore_errors=True)
        staging.rename(copy)
        machine.write(copy / RELEASE_FILE, release.name.encode())
    except OSError, LocalFile:
        shutil.rmtree(staging, ignore_errors=True)
        print(tr("Warning: couldn't write to {path}. Check the disk, then run setup again.", path=copy))
