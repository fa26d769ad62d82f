"""Decide which disks get a node, and recognise each disk after a restart.

Docker turns a disk that isn't mounted into an empty folder. If a node started there, the gateway would treat all of its
copies as lost and refill the system disk, so only the admin can say that an empty folder is a replacement.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.language import tr
from cloudgrpc.errors import ServeFailed, SetupFailed
from cloudgrpc.host.serve.options import check_persistent, report
from cloudgrpc.host.serve.state import STORE_PREFIX, KnownDisk
from cloudgrpc.host.setup import disks, local_nodes
from cloudgrpc.node import mount_check
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.common.trust.secrets_backup import ListedDisk
    from cloudgrpc.host.serve.state import ServerState
    from cloudgrpc.host.setup.disks import CandidateDisk


def find_stores(folders: Iterable[Path | str]) -> list[Path]:
    """Return the node folders on these disks. Symlinks from the data folder to a disk are left out."""
    stores = [store for folder in folders for store in sorted(Path(folder).glob(f"{STORE_PREFIX}*"))]
    return [store for store in dict.fromkeys(stores) if not os.path.islink(store)]  # noqa: PTH114 - never raises


def list_folders(state: ServerState, data_folder: Path) -> list[str]:
    """Return every folder that may contain a node's folder."""
    return [*state.folders, *(disk.folder for disk in state.disks), str(data_folder)]


def is_present(disk: KnownDisk, state: ServerState) -> bool:
    """Return whether the disk at the remembered folder is the one that the node used."""
    identity = FolderReader(disk.store).identity()
    if identity is None:
        return False
    return identity.instance_id == disk.instance_id if disk.instance_id else identity.cluster_id == state.cluster_id


def update(state: ServerState, data_folder: Path) -> None:
    """Record the identity of each new disk, and follow disks that are now mounted at a different folder."""
    for disk in state.disks:
        identity = FolderReader(disk.store).identity()
        if disk.is_new and identity and identity.cluster_id:
            state.cluster_id = state.cluster_id or identity.cluster_id
            disk.is_new = False
        if disk.is_new:
            continue
        if is_present(disk, state):
            disk.instance_id = identity.instance_id if identity else disk.instance_id
            continue
        for folder in list_folders(state, data_folder):
            if is_present(KnownDisk(disk.node_id, folder, "", instance_id=disk.instance_id), state):
                _move(disk, folder, state)
                break


def _move(disk: KnownDisk, folder: str, state: ServerState) -> None:
    # If two disks have swapped places and the other one is missing, expect it at the folder that's now free.
    for other in state.disks:
        if other.folder == folder and not is_present(other, state):
            other.folder = disk.folder
    disk.folder = folder


def add_new(state: ServerState, data_folder: Path) -> bool:
    """Add a node for each usable disk that doesn't have one, and return whether there were any.

    Raises: ServeFailed if the server would have no node at all.
    """
    update(state, data_folder)
    known_count = len(state.disks)
    unused = [folder for folder in state.folders if folder not in {disk.folder for disk in state.disks}]
    # A disk may come back after a recovery that went ahead without it.
    returned = [store for store in find_stores(unused) if _is_ours(store, state)]
    adopt(state, returned, data_folder)

    taken = _find_taken(state, data_folder)
    chosen: list[CandidateDisk] = []
    for folder in state.folders or ([] if state.disks else [str(data_folder)]):
        if folder not in {disk.folder for disk in state.disks}:
            try:
                chosen.append(_validate(Path(folder), [*taken, *chosen], data_folder))
            except (SetupFailed, ServeFailed) as error:
                report(tr("Warning: not using {folder}: {reason}.", folder=folder, reason=error.reason))
    for node in local_nodes.assign_node_ids(chosen, {disk.node_id for disk in state.disks}):
        state.disks.append(KnownDisk(node.node_id, str(node.disk.folder), node.capacity_gb, is_new=True))
    if not state.disks:
        raise ServeFailed(reason=tr("none of the disks can store files"))
    return len(state.disks) > known_count


def adopt(state: ServerState, stores: Sequence[Path], data_folder: Path) -> None:
    """Add the nodes that this server's previous data folder left in `stores`."""
    for node in local_nodes.read_previous(stores, {disk.node_id for disk in state.disks}, data_folder):
        state.disks.append(KnownDisk(node.node_id, str(node.disk.folder), node.capacity_gb))
        state.cluster_id = node.cluster_id


def replace(disk: KnownDisk, state: ServerState, data_folder: Path) -> None:
    """Let a node start on the disk that's now at its folder. Raises: ServeFailed, SetupFailed."""
    if FolderReader(disk.store).cluster_id() not in {None, state.cluster_id}:
        raise ServeFailed(reason=tr("{folder} belongs to another server; move it somewhere else", folder=disk.store))
    disk.capacity_gb = _validate(Path(disk.folder), _find_taken(state, data_folder), data_folder).capacity_gb
    if disk.instance_id:
        disk.former_instance_ids.append(disk.instance_id)
    disk.instance_id = ""
    disk.is_new = True


def find_successor_id(disk: KnownDisk, state: ServerState) -> str:
    """Return the ID of a disk that has replaced this one since the data folder was copied, or ""."""
    identity = FolderReader(disk.store).identity()
    if identity is None or disk.is_new or not (disk.instance_id and _is_ours(disk.store, state)):
        return ""
    return "" if identity.instance_id in {disk.instance_id, *disk.former_instance_ids} else identity.instance_id


def adopt_successors(state: ServerState) -> None:
    """Use each disk that has replaced a known one since the data folder was copied."""
    for disk in state.disks:
        if successor_id := find_successor_id(disk, state):
            disk.former_instance_ids.append(disk.instance_id)
            disk.instance_id = successor_id


def restore_list(state: ServerState, listed: Sequence[ListedDisk]) -> None:
    """Use the disks in a recovery kit. One that isn't mounted counts as missing, so that it doesn't get a new node.

    A disk that isn't in the kit is only forgotten once its node has left the cluster.
    """
    known_ids = {disk.node_id for disk in state.disks}
    state.disks += [
        KnownDisk(disk.node_id, disk.folder, capacity_gb="1.0") for disk in listed if disk.node_id not in known_ids
    ]
    dropped_ids = known_ids - {disk.node_id for disk in listed}
    dropped_folders = {disk.folder for disk in state.disks if disk.node_id in dropped_ids}
    added_folders = [disk.folder for disk in state.disks if disk.node_id not in known_ids]
    kept_folders = [folder for folder in state.folders if folder not in dropped_folders]
    state.folders = list(dict.fromkeys([*kept_folders, *added_folders]))


def link(disk: KnownDisk, data_folder: Path) -> None:
    """Make the node's folder in the data folder point to its disk, as `setup` does. Raises: OSError."""
    path = data_folder / disk.store.name
    if disk.is_new:
        disk.store.mkdir(mode=0o700, exist_ok=True)
        mount_check.forget(path)
    if path.is_symlink() and path.readlink() != disk.store:
        path.unlink()
    if path != disk.store and not path.is_symlink():
        path.symlink_to(disk.store)


def unlink(disk: KnownDisk, data_folder: Path) -> None:
    path = data_folder / disk.store.name
    mount_check.forget(path)
    if path.is_symlink():
        path.unlink()


def describe_missing(disk: KnownDisk) -> str:
    return tr(
        "Warning: the disk at {folder} ({node}) is missing, or isn't the one this server used. {remedy:mount_disk}\n"
        "If you've replaced it with a new disk, run:  {command}",
        folder=disk.folder,
        node=disk.node_id,
        command=format_command("serve", "--replace-disk", disk.folder),
    )


def describe_successor(disk: KnownDisk) -> str:
    return tr(
        "Warning: the disk at {folder} ({node}) belongs to this server, but the data folder expects a "
        "different disk. If you've restored an older data folder, run:  {command}",
        folder=disk.folder,
        node=disk.node_id,
        command=format_command("serve", "--recover"),
    )


def describe_risks(state: ServerState, data_folder: Path) -> list[str]:
    """Return warnings if the disks give less protection than the admin may expect."""
    lines = []
    if [disk.folder for disk in state.disks] == [str(data_folder)]:
        how = "/disks/NAME" if deployment.is_container() else "--disk DIR"
        lines.append(
            tr("Files are stored in the data folder, {folder}. To add a disk, use {how}.", folder=data_folder, how=how)
        )
    for folder in dict.fromkeys([str(data_folder), *(disk.folder for disk in state.disks)]):
        if disks.find_mount(Path(folder)).kind in disks.MEMORY_TYPES:
            reason = tr("{folder} is in memory, not on a disk, so a reboot would erase its contents", folder=folder)
            lines.append(tr("Warning: {reason}.", reason=reason))
    return lines


def _is_ours(store: Path, state: ServerState) -> bool:
    return bool(state.cluster_id) and FolderReader(store).cluster_id() == state.cluster_id


def _find_taken(state: ServerState, data_folder: Path) -> list[CandidateDisk]:
    in_use = [disk for disk in state.disks if disk.is_new or is_present(disk, state)]
    return [disks.find_disk(Path(disk.folder), data_folder) for disk in in_use]


def _validate(folder: Path, taken: Sequence[CandidateDisk], data_folder: Path) -> CandidateDisk:
    """Return the disk that a folder is on. Raises: ServeFailed or SetupFailed if a new node can't use it."""
    check_writable(folder)
    local_nodes.check_file_system(folder, allows_memory=True)
    disk = disks.find_disk(folder, data_folder)
    local_nodes.check_independent([disk], taken)
    return disk


def is_forbidden(folder: Path, access: int) -> bool:
    """Return whether a folder exists, but this user can't enter it or lacks `access` to it."""
    return os.path.isdir(folder) and not os.access(folder, access | os.X_OK)  # noqa: PTH112 - never raises


def describe_forbidden(folder: Path) -> str:
    if not (deployment.is_container() and is_forbidden(folder, os.W_OK)):
        return tr("{folder} must be an existing folder that user {user} can write to", folder=folder, user=os.geteuid())
    return tr(
        "user {user} can't write to {folder}; give that user write access to the folder that's mounted there, or set "
        "PUID and PGID to a user who has it",
        folder=folder,
        user=os.geteuid(),
    )


def report_forbidden(folder: Path) -> None:
    report(tr("Warning: not using {folder}: {reason}.", folder=folder, reason=describe_forbidden(folder)))


def check_writable(folder: Path) -> None:
    """Check that a folder is on a mounted disk, and that this user can write to it. Raises: ServeFailed."""
    if point := disks.find_missing_mount(folder):
        raise ServeFailed(reason=tr("nothing is mounted at {mount_point}; mount the disk first", mount_point=point))
    if not os.path.isdir(folder) or is_forbidden(folder, os.W_OK):  # noqa: PTH112 - never raises
        raise ServeFailed(reason=describe_forbidden(folder))
    check_persistent(folder)
