"""Store what `serve` remembers between starts, in <data folder>/serve.json.

The running server also watches this file, which is how `--recover` and `--replace-disk` reach it.
"""

from __future__ import annotations

from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.deployment import RUNNING_LOCK, STATE_FILE, format_command
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.files import exists
from cloudgrpc.common.trust import private_files

if TYPE_CHECKING:
    from collections.abc import Iterator

# Locked for as long as `--recover` is running.
RECOVERY_LOCK = "recovery.lock"
EDITING_LOCK = f"{STATE_FILE}.lock"
STORE_PREFIX = "node_storage_"


class KnownDisk(msgspec.Struct):
    """A disk that has a node. `folder` is the data folder if the server was started without disks."""

    node_id: str
    folder: str
    capacity_gb: str
    # True until the node has created its folder. The node may only start on an empty disk while this is set.
    is_new: bool = False
    # The ID in the node's identity.json, or "" if this server hasn't seen it yet.
    instance_id: str = ""
    # The port that the node last used, or 0.
    port: int = 0
    # The IDs of the disks that this one has replaced.
    former_instance_ids: list[str] = []

    @property
    def store(self) -> Path:
        return Path(self.folder, f"{STORE_PREFIX}{self.node_id}")


class ServerState(msgspec.Struct):
    disks: list[KnownDisk] = []
    # The disks that were last specified, whether or not they have a node.
    folders: list[str] = []
    cluster_id: str = ""
    # The URL and deployment that the network settings were written for. They're only rewritten when this changes,
    # so that the admin's edits are kept.
    address: str = ""
    # Whether the home network could reach the web app over plain HTTP when the server last started.
    is_home_open: bool = False
    # The [web] host to restore if the admin puts back the home address that they removed.
    closed_host: str = ""
    is_owner_pending: bool = False
    # True until a new server has passed its file test. The image's healthcheck.sh reads this.
    is_first_start: bool = False
    is_recovering: bool = False
    # The subfolder that a damaged database is waiting to be moved to, or "". See `damaged_database`.
    move_database_to: str = ""
    # True until the server has restarted with the settings that `--recover` restored.
    must_restart: bool = False
    # Why the server can't store and read files, or "" if its last test passed.
    problem: str = ""
    # True if the file is lost or can't be decoded. Nothing is saved until `--recover` has rebuilt the state.
    is_damaged: bool = False

    @property
    def has_run(self) -> bool:
        """Whether the data folder has belonged to a server with disks."""
        return bool(self.cluster_id) or self.is_recovering or self.is_damaged


def describe_damaged_file(path: Path) -> str:
    command = format_command("serve", "--recover")
    if not path.exists():
        return tr("{path} is missing. To restore it from the disks, run:  {command}", path=path, command=command)
    return tr("{path} is damaged. To restore it from the disks, run:  {command}", path=path, command=command)


def create_state(data_folder: Path) -> None:
    """Save a new server's empty state. Call this before creating `RUNNING_LOCK`. Raises: LocalFile, OSError."""
    with locks.lock_file(data_folder / EDITING_LOCK):
        if not (exists(data_folder / STATE_FILE) or _has_been_served(data_folder)):
            private_files.write(data_folder / STATE_FILE, msgspec.json.encode(ServerState()) + b"\n")


def _has_been_served(data_folder: Path) -> bool:
    return (data_folder / RUNNING_LOCK).exists() and (data_folder / "secrets").exists()


def read_state(data_folder: Path) -> ServerState:
    """Return the saved state, or an empty state if no server has run here. Raises: LocalFile."""
    content = private_files.read(data_folder / STATE_FILE, is_secret=False)
    if content is None and not _has_been_served(data_folder):
        return ServerState()
    try:
        return msgspec.json.decode(content or b"", type=ServerState)
    except ValueError:
        return ServerState(is_damaged=True, problem=describe_damaged_file(data_folder / STATE_FILE))


@contextmanager
def edit_state(data_folder: Path) -> Iterator[ServerState]:
    """Yield the state under a lock, and save it if the block changes it. Raises: LocalFile, OSError."""
    with locks.lock_file(data_folder / EDITING_LOCK):
        state = read_state(data_folder)
        before = msgspec.json.encode(state)
        yield state
        if (after := msgspec.json.encode(state)) != before and not state.is_damaged:
            private_files.write(data_folder / STATE_FILE, msgspec.json.format(after) + b"\n")
