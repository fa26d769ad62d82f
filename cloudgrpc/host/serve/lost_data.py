"""Detect that the data folder has lost its keys or its database, while the disks still contain files."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import STATE_FILE, format_command
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import files
from cloudgrpc.errors import CloudError, ServeFailed
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from cloudgrpc.host.serve import disks, last_folder, settings
from cloudgrpc.host.serve.state import describe_damaged_file, read_state
from cloudgrpc.host.setup import recovery_damage
from cloudgrpc.host.setup.recovery_damage import has_keys
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.host.serve.state import ServerState


def has_database(config: Config) -> bool:
    path = config.data_folder / SQLITE_FILE
    # A file system repair can leave an empty file, which SQLite would treat as a new database.
    return bool(config.database.host) or (files.exists(path) and path.stat().st_size > 0)


def find_damaged_files(state: ServerState, data_folder: Path) -> dict[str, Path]:
    """Return the damaged keys and settings. Before the first start, an empty config.toml is the admin's own."""
    if not state.has_run:
        return {}
    # A kit from a manual installation may have no settings, in which case the server hasn't written any yet.
    had_settings = bool(state.address) or state.is_damaged
    return recovery_damage.find_files(data_folder, data_folder, had_settings=had_settings)


def describe_damage(state: ServerState, data_folder: Path) -> str:
    """Return which damaged file keeps the server from starting, and what to do about it, or ""."""
    if state.is_damaged:
        return state.problem
    return next(map(describe_damaged_file, find_damaged_files(state, data_folder).values()), "")


def describe_loss(state: ServerState, data_folder: Path) -> str:
    """Return why the server must wait for `--recover`, and what to do about it, or "" if it can start."""
    config = settings.load(data_folder, tolerated=[])
    if has_keys(config) and (has_database(config) or state.is_recovering):
        return ""
    stores = disks.find_stores(disks.list_folders(state, data_folder))
    # A damaged disk may have lost its identity.json but still have the sealed kit.
    used = [store for store in stores if FolderReader(store).cluster_id() or any(store.glob("recovery.sealed"))]
    if not (used or state.cluster_id):
        return ""
    loss = tr(
        "The disks contain a server's files, but {folder} is missing that server's keys or database.\n"
        "Nothing has been changed. If that folder's disk isn't mounted, mount it and start the server again.\n"
        "If it's lost, find your recovery code and run:  {command}\n"
        "To start a new, empty server instead, use an empty data folder and move the node_storage_… folders off the "
        "disks.",
        folder=data_folder,
        command=format_command("serve", "--recover"),
    )
    return f"{last_folder.describe(data_folder)}\n{loss}"


def describe_vanished_server(folders: list[Path], data_folder: Path) -> str:
    """Return what to do if a server has used this data folder, but neither it nor the disks show any sign of that."""
    record = last_folder.find_record(data_folder)
    if record is None or (data_folder / STATE_FILE).exists() or has_keys(settings.load(data_folder, tolerated=[])):
        return ""
    if disks.find_stores([*folders, data_folder]):
        return ""
    # The list of disks was in the data folder, so the recovery has to be given them.
    disk_options = [word for folder in folders or last_folder.list_disks(record) for word in ("--disk", folder)]
    return tr(
        "A server has used {folder} before, but its data isn't there now. Waiting for it to return…\n"
        "If that folder's disk isn't mounted, mount it, and the server will start.\n"
        "If the data is lost, mount your storage disks, find your recovery code and run:  {command}\n"
        "To start a new, empty server there instead, run:  {forget_command}",
        folder=data_folder,
        command=format_command("serve", "--recover", *disk_options),
        forget_command=shlex.join(["rm", str(record)]),
    )


def check_disks_are_unclaimed(folders: list[Path], data_folder: Path) -> None:
    """Reject disks whose data folder still exists elsewhere, because a recovery would make that server read-only.

    Raises: ServeFailed.
    """
    other = last_folder.find_other(data_folder)
    if other is None:
        return
    try:
        state = read_state(other)
        config = settings.load(other, tolerated=[])
        is_intact = has_keys(config) and has_database(config)
    except CloudError, OSError:
        return
    if is_intact and any(Path(disk.folder) in folders and disks.is_present(disk, state) for disk in state.disks):
        raise ServeFailed(
            reason=tr(
                "these disks belong to the server in {folder}; use that data folder, or rename it if you really want "
                "to replace that server",
                folder=other,
            )
        )
