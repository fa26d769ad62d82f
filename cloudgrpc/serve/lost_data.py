"""Detect that the data folder has lost its keys or its database, while the disks still contain files."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.chunks.folder_reader import FolderReader
from cloudgrpc.deployment import format_command
from cloudgrpc.meta.db import SQLITE_FILE
from cloudgrpc.serve import disks, settings
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust.secrets import MASTER, is_generated, secrets_folder

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.serve.state import ServerState


def has_keys(config: Config) -> bool:
    has_master_key = (secrets_folder(config) / "master.key").exists() or not is_generated(config, MASTER)
    return has_master_key or (not config.encryption.at_rest and (secrets_folder(config) / "digest.key").exists())


def has_database(config: Config) -> bool:
    path = config.data_folder / SQLITE_FILE
    # A file system repair can leave an empty file, which SQLite would treat as a new database.
    return bool(config.database.host) or (path.exists() and path.stat().st_size > 0)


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
    return tr(
        "The disks contain a server's files, but {folder} is missing that server's keys or database.\n"
        "Nothing has been changed. If that folder's disk isn't mounted, mount it and start the server again.\n"
        "If it's lost, find your recovery code and run:  {command}\n"
        "To start a new, empty server instead, use an empty data folder and move the node_storage_… folders off the "
        "disks.",
        folder=data_folder,
        command=format_command("serve", "--recover"),
    )
