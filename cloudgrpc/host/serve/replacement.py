"""`serve --replace-disk`: accept the disk that's now mounted where a node's disk or the export disk used to be."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import size_words, tr
from cloudgrpc.errors import Exit, ServeFailed
from cloudgrpc.gateway.actions.export import schedule
from cloudgrpc.host.serve import disks, nightly_export
from cloudgrpc.host.serve.options import report
from cloudgrpc.host.serve.state import edit_state, read_state
from cloudgrpc.host.setup.disks import find_mount

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.host.serve.state import KnownDisk, ServerState


def replace_disk(data_folder: Path, args: argparse.Namespace) -> int:
    """Ask for confirmation, and record the replacement. Raises: ServeFailed, SetupFailed, UsageWrong."""
    terminal.check_can_ask(args)
    folder = args.replace_disk.resolve()
    export = schedule.read(data_folder)
    if export and export.folder == str(folder):
        if not _confirm(folder, is_confirmed=args.yes):
            return Exit.FAILED
        nightly_export.accept_disk(folder, disks.list_folders(read_state(data_folder), data_folder))
        report(tr("All files will be copied to {folder} every night at 02:30.", folder=folder))
        return Exit.OK

    # Try it on a copy of the state first, so that the admin isn't asked about a disk that can't be used.
    disk = _replace(read_state(data_folder), folder, data_folder)
    report(tr("The copies that {node} stored on its old disk will count as lost.", node=disk.node_id))
    if not _confirm(folder, is_confirmed=args.yes):
        return Exit.FAILED
    with edit_state(data_folder) as state:
        _replace(state, folder, data_folder)
    report(tr("The server will use the new disk at {folder}, and refill it from the other nodes.", folder=folder))
    return Exit.OK


def _replace(state: ServerState, folder: Path, data_folder: Path) -> KnownDisk:
    disks.update(state, data_folder)
    missing = [disk for disk in state.disks if not (disk.is_new or disks.is_present(disk, state))]
    disk = next((disk for disk in missing if Path(disk.folder) == folder), None)
    if disk is None:
        raise ServeFailed(reason=tr("there's no missing disk to replace at {folder}; check the path", folder=folder))
    disks.replace(disk, state, data_folder)
    return disk


def _confirm(folder: Path, *, is_confirmed: bool) -> bool:
    disks.check_writable(folder if folder.exists() else folder.parent)
    mount = find_mount(folder)
    free = size_words(shutil.disk_usage(mount.point).free)
    report(tr("{folder} is on {device}, which has {size} free.", folder=folder, device=mount.source, size=free))
    return is_confirmed or terminal.confirm_change(tr("Is that the new disk?"))
