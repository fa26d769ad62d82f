"""Operate on an export folder without ever escaping from it or destroying anything in it.

    ADDRESS/, ADDRESS.json    an account's current files, and its albums, captions and favourites
    earlier/DATE/ADDRESS/     files that the run on that date replaced, or found were gone from the drive
    incomplete/ADDRESS/       the readable parts of damaged files
    .cloudgrpc-export/        the index and the partial files

Each folder is opened relative to its parent, without following symlinks (openat with O_NOFOLLOW). On Linux, files are
then accessed through that descriptor. As a result, symlinks can't lead outside the folder, paths can't get too long,
and unplugging the disk causes errors instead of exposing the folder under its mount point.
"""

from __future__ import annotations

import os
import shutil
import stat
import threading
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.disk_names import DiskFolder
from cloudgrpc.common.system import clock, files, flushing, locks
from cloudgrpc.core.files import exported_account
from cloudgrpc.core.files.paths import MAX_NAME_BYTES, find_free_name
from cloudgrpc.errors import FolderInUse
from cloudgrpc.host.export import mounts
from cloudgrpc.host.export.names import NameRules

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

STATE_FOLDER = exported_account.STATE_FOLDER
INDEX = f"{STATE_FOLDER}/index.sqlite3"
PARTIAL = f"{STATE_FOLDER}/partial"
EARLIER = exported_account.EARLIER_FOLDER
INCOMPLETE = exported_account.INCOMPLETE_FOLDER

FOLDER_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW


class ExportTarget:
    """An export folder, locked against other exports. Nothing in it changes until `prepare` is called.

    Paths are relative to the folder and use "/" as the separator. Methods raise OSError.
    """

    def __init__(self, root: Path) -> None:
        self.root = root
        self._descriptor: int | None = None
        self._new_owner: tuple[int, int] | None = None
        # Stops one thread from removing an empty dated folder just as another is about to move a file into it.
        self._dated_folder_lock = threading.Lock()
        self._has_descriptor_paths = files.PROC_FD_FOLDER.is_dir()
        self._existing = root if root.exists() else root.parent
        fs_stats = os.statvfs(self._existing)
        self.block_bytes = fs_stats.f_frsize
        is_portable = mounts.is_for_windows(root) or DiskFolder(self._existing).ignores_case
        self.rules = NameRules(is_portable, min(fs_stats.f_namemax or MAX_NAME_BYTES, MAX_NAME_BYTES))
        if root.exists():
            self._lock()
        self.dated_folder = f"{EARLIER}/{self._choose_dated_name()}"

    def free_bytes(self) -> int:
        return shutil.disk_usage(self._existing).free

    def prepare(self) -> None:
        """Create the folder. Under sudo, make the invoking user its owner so that they can open it."""
        if self._descriptor is None:
            self.root.mkdir(mode=0o700)
            with suppress(OSError, KeyError, ValueError):
                os.lchown(self.root, int(os.environ["SUDO_UID"]), int(os.environ["SUDO_GID"]))
            self._lock()
        self.make_folder(PARTIAL)
        mounts.remember(self.root)

    def make_folder(self, path: str) -> None:
        with self.folder(path, create=True):
            pass

    @contextmanager
    def folder(self, path: str, *, create: bool = False) -> Iterator[Path]:
        """Open a folder and yield a path to it that's valid inside the block.

        Newly created folders are only accessible to their owner.
        """
        if self._descriptor is None:
            raise FileNotFoundError(path)
        descriptor = os.dup(self._descriptor)
        try:
            for name in filter(None, path.split("/")):
                parent = descriptor
                descriptor = self._open_child(parent, name, create=create)
                os.close(parent)
            yield files.PROC_FD_FOLDER / str(descriptor) if self._has_descriptor_paths else self.root / path
        finally:
            os.close(descriptor)

    @contextmanager
    def entry(self, path: str, *, create: bool = False) -> Iterator[Path]:
        """Open an entry's parent folder as `folder` does, and yield the path to the entry."""
        parent, _, name = path.rpartition("/")
        with self.folder(parent, create=create) as folder:
            yield folder / name

    def stat_entry(self, path: str) -> os.stat_result | None:
        """Return an entry's lstat result, or None if it can't be accessed."""
        try:
            with self.entry(path) as entry:
                return entry.lstat()
        except OSError:
            return None

    def has_folder(self, path: str) -> bool:
        state = self.stat_entry(path)
        return state is not None and stat.S_ISDIR(state.st_mode)

    def archive(self, path: str) -> None:
        """Move a file or folder, if it exists, to this run's dated folder (earlier/DATE/)."""
        with self.entry(path) as existing:
            if not os.path.lexists(existing):
                return
            with self._dated_folder_lock, self.entry(f"{self.dated_folder}/{path}", create=True) as archived:
                # The disk may treat two names as the same even though NameRules doesn't, and the rename would then
                # overwrite the first file.
                name = _find_unused_name(archived.name, lambda candidate: os.path.lexists(archived.parent / candidate))
                existing.rename(archived.parent / name)
                flushing.flush_folder(archived.parent)

    def unarchive(self, former_path: str, destination: Path) -> None:
        """Move a file that this run archived to its new location, and remove any folders left empty."""
        path = f"{self.dated_folder}/{former_path}"
        with self.entry(path) as archived:
            archived.rename(destination)
        with self._dated_folder_lock, suppress(OSError):
            while path := path.rpartition("/")[0]:
                with self.entry(path) as folder:
                    folder.rmdir()

    def set_owner(self, descriptor: int) -> None:
        """Transfer a file or folder created by root to the export folder's owner, if the disk supports owners."""
        if self._new_owner:
            with suppress(OSError):
                os.fchown(descriptor, *self._new_owner)

    def close(self) -> None:
        if self._descriptor is not None:
            os.close(self._descriptor)

    def _open_child(self, parent: int, name: str, *, create: bool) -> int:
        try:
            return os.open(name, FOLDER_FLAGS, dir_fd=parent)
        except FileNotFoundError:
            if not create:
                raise
        # Another thread may create the same folder.
        with suppress(FileExistsError):
            os.mkdir(name, mode=0o700, dir_fd=parent)
        descriptor = os.open(name, FOLDER_FLAGS, dir_fd=parent)
        self.set_owner(descriptor)
        return descriptor

    def _lock(self) -> None:
        self._descriptor = os.open(self.root, FOLDER_FLAGS)
        state = os.fstat(self._descriptor)
        if os.geteuid() == 0 and state.st_uid != 0:
            self._new_owner = (state.st_uid, state.st_gid)
        # Some network file systems can't lock a folder. Partial files have their own locks.
        with suppress(OSError):
            if not locks.try_acquire(self._descriptor):
                raise FolderInUse(folder=self.root)

    def _choose_dated_name(self) -> str:
        """Return a name for the dated folder that no earlier run has used."""

        def is_taken(name: str) -> bool:
            return self.stat_entry(f"{EARLIER}/{name}") is not None

        today = clock.utc_now().astimezone().date().isoformat()
        return _find_unused_name(today, is_taken)


def _find_unused_name(name: str, is_taken: Callable[[str], bool]) -> str:
    return find_free_name(name, is_taken) if is_taken(name) else name
