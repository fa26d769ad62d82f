"""Open a node's folder: check that it belongs to this node, lock it, and create the subfolders.

node_storage_<id>/
  identity.json    node ID, random instance ID, cluster ID; another node's or cluster's folder is rejected
  recovery.sealed  the cluster's secrets and settings, encrypted for its recovery code
  lock             held by the process that is using the folder
  README-*.txt     explains how to recover the files, for anyone who inherits the disk
  00/ ... ff/      chunks, grouped by the first two digits of the ID
  tmp/             files that are being written; emptied at startup
  quarantine/      damaged files, kept for inspection
"""

from __future__ import annotations

import os
import re
import secrets
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.durable_io import NewFile, write_durably
from cloudgrpc.errors import FolderForeign, FolderInUse, LocalFile, NodeForeign

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.common.system.durable_io import DiskOperations

PREFIXES = tuple(f"{number:02x}" for number in range(256))
# The files allowed in a folder that has no identity.json; anything else means that it belongs to another program. A
# crash during a node's first start can leave the first two behind, and a new disk comes with lost+found. If a node's
# disk is replaced while it's running, it writes its recovery kit to the new folder, initially under a temporary name.
ALLOWED_WITHOUT_IDENTITY = re.compile(r"lock|identity\.json\.new|lost\+found|recovery\.sealed|\.recovery-[0-9a-f]{8}")


class StoreIdentity(Struct, frozen=True):
    """The content of identity.json."""

    node_id: str
    instance_id: str
    cluster_id: str | None = None


class NodeFolder:
    """A node's folder, locked by this process from `open` until `close`.

    `trouble` is the error, if any, that prevented writing when the folder was opened. The folder can still be read.
    """

    def __init__(self, path: Path, disk: DiskOperations, lock: int, identity: StoreIdentity) -> None:
        self.path = path
        self.identity = identity
        self.tmp = path / "tmp"
        self.quarantine = path / "quarantine"
        self.trouble: OSError | None = None
        self._disk = disk
        self._lock: int | None = lock

    @classmethod
    def open(cls, path: Path, node_id: str, disk: DiskOperations) -> NodeFolder:
        """Lock the folder and create any missing files and subfolders.

        If an existing node's folder isn't writable, it's opened read-only and the error is stored in `trouble`.

        Raises: FolderForeign (nothing was changed), FolderInUse, LocalFile.
        """
        try:
            _check_ownership(path, node_id)
            _make_root(path, disk)
            lock = _lock(path, disk)
            try:
                # Read again: another process may have created the identity between the first read and the lock.
                existing = _check_ownership(path, node_id)
                folder = cls(path, disk, lock, existing or StoreIdentity(node_id, secrets.token_hex(16)))
                try:
                    folder._prepare()
                except OSError as error:
                    if existing is None:
                        raise
                    folder.trouble = error
            except BaseException:
                os.close(lock)
                raise
        except OSError as error:
            raise LocalFile(path=path, reason=describe_os_error(error)) from error
        return folder

    def adopt(self, cluster_id: str) -> None:
        """Assign the folder to a cluster.

        Raises: NodeForeign if the folder belongs to another cluster; OSError.
        """
        current_id = self.identity.cluster_id
        if current_id is None:
            self._write(StoreIdentity(self.identity.node_id, self.identity.instance_id, cluster_id))
        elif current_id != cluster_id:
            raise NodeForeign(node_id=self.identity.node_id, theirs=current_id, ours=cluster_id)

    def chunk_path(self, chunk_id: str) -> Path:
        return self.path.joinpath(chunk_id[:2], chunk_id)

    def chunk_path_str(self, chunk_id: str) -> str:
        """Return a chunk's path as a string, to avoid building a Path for every chunk that a client reads."""
        return f"{self.path}/{chunk_id[:2]}/{chunk_id}"

    def close(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None

    def _prepare(self) -> None:
        """Create the identity file and subfolders if they're missing, and delete leftover temporary files."""
        if not _identity_path(self.path).exists():
            self._write(self.identity)
        missing = [self.path / name for name in (*PREFIXES, "tmp", "quarantine") if not (self.path / name).is_dir()]
        for folder in missing:
            self._disk.make_folder(folder)
        if missing:
            self._disk.fsync_folder(self.path)
        for leftover in self.tmp.iterdir():
            self._disk.unlink(leftover)

    def _write(self, identity: StoreIdentity) -> None:
        target = _identity_path(self.path)
        temp_path = target.with_suffix(".json.new")
        temp_path.unlink(missing_ok=True)
        write_durably(self._disk, NewFile(temp_path, target, [msgspec.json.encode(identity) + b"\n"]))
        self.identity = identity


def _identity_path(path: Path) -> Path:
    return path / "identity.json"


def _check_ownership(path: Path, node_id: str) -> StoreIdentity | None:
    """Return the folder's identity, or None if the folder is new.

    Raises: FolderForeign unless the folder is new or belongs to this node.
    """
    try:
        identity = msgspec.json.decode(_identity_path(path).read_bytes(), type=StoreIdentity)
    except FileNotFoundError:
        # Never replace a lost identity with a new one: the gateway would consider all the old identity's chunks lost.
        if path.is_dir() and not all(ALLOWED_WITHOUT_IDENTITY.fullmatch(entry.name) for entry in path.iterdir()):
            raise FolderForeign(folder=path, owner="another program (it contains files but no identity.json)") from None
        return None
    except msgspec.DecodeError as error:
        raise FolderForeign(folder=path, owner=f"a node whose identity.json is damaged ({error})") from error
    if identity.node_id != node_id:
        raise FolderForeign(folder=path, owner=f"node {identity.node_id}")
    return identity


def _make_root(path: Path, disk: DiskOperations) -> None:
    if not path.is_dir():
        # Make the parent folder private too, because a gateway may store its data there later.
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        path.mkdir(mode=0o700, exist_ok=True)
        disk.fsync_folder(path.parent)


def _lock(path: Path, disk: DiskOperations) -> int:
    # Lock a file, since NFS can't lock folders. The lock is released when the process exits, even if it crashes.
    lock = path / "lock"
    try:
        descriptor = disk.open_lock(lock)
    except OSError as error:
        try:
            # A read-only descriptor can be locked too, except on NFS.
            descriptor = os.open(lock, os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            raise error from None
    if not locks.try_acquire(descriptor):
        os.close(descriptor)
        raise FolderInUse(folder=path)
    return descriptor
