"""Find, pin and prune the default folders in which syncs keep the local files that they replace or delete.

    ROOT/TARGET/RUN/...     the files that one run kept, at their paths in the target
    ROOT/TARGET/RUN.keep    marks a pinned run, which is never removed
    ROOT/TARGET/RUN.lock    locked while the run is in progress
    ROOT/TARGET/server.json what is known about the server; only in the state folder

ROOT is in the user's state folder, or at the top of the target's disk. RUN is the time in UTC.
"""

from __future__ import annotations

import itertools
import os
import re
import shutil
import stat
import sys
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from blake3 import blake3

from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.partial_file import aside
from cloudgrpc.common.system import disk_features, files, locks
from cloudgrpc.core.files.sync import path_key
from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import PurePath

KEEP_DAYS = 30

STATE_ROOT_NAME = "sync-backups"
DISK_ROOT_NAME = re.compile(r"\.cloudgrpc-backups(-\d+)?")
# How the paths of our folders end, even if they belong to another user or to a session with other XDG variables.
OWN_PATH_ENDINGS = {("cloudgrpc", STATE_ROOT_NAME), (".cache", "cloudgrpc")}

RUN_TIME_FORMAT = "%Y-%m-%dT%H-%M-%SZ"
RUN_NAME = re.compile(r"(\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ)(?:-(\d+))?")
RECORD_NAME = "server.json"
PIN_TEXT = (
    "The server was restored or reverted, so the folder with this name may have the only copies of some files.\n"
    "It will never be removed automatically. Delete it when you no longer need it.\n"
)


@dataclass(frozen=True, order=True)
class BackupRun:
    """The folder with the files that one sync kept."""

    started_at: datetime
    # Tells apart the runs that started in the same second.
    number: int
    path: Path

    @property
    def lock_path(self) -> Path:
        return self.path.with_suffix(".lock")

    @property
    def is_pinned(self) -> bool:
        return os.path.lexists(self.path.with_suffix(".keep"))

    @property
    def is_expired(self) -> bool:
        return datetime.now(UTC) - self.started_at > timedelta(days=KEEP_DAYS)

    @cached_property
    def size_bytes(self) -> int:
        """The space that removing the run would free."""
        total = 0
        for folder, _, names in os.walk(self.path):
            for name in names:
                with suppress(OSError):
                    state = Path(folder, name).lstat()
                    total += state.st_size if state.st_nlink <= 1 else 0
        return total

    def pin(self) -> None:
        """Raises: LocalFile."""
        if not self.is_pinned:
            with aside(self.path.with_suffix(".keep")) as file:
                file.write(PIN_TEXT.encode())

    def remove(self) -> None:
        shutil.rmtree(self.path, ignore_errors=True)
        with suppress(OSError):
            self.lock_path.unlink()


class ServerRecord(msgspec.Struct):
    """What earlier syncs of one local folder have learnt about the server."""

    # The data fingerprint, by the gateway's address.
    fingerprints: dict[str, str] = {}
    # Whether the server has been restored, and no download with --delete has completed since.
    is_recovering: bool = False


class BackupFolders:
    """The default backup folders for one local folder."""

    def __init__(self, target: Path) -> None:
        self.target = Path(os.path.realpath(target))
        label = re.sub(r"[^\w-]+", "-", self.target.name)[:40].strip("-") or "folder"
        self._name = f"{label}-{blake3(os.fsencode(self.target)).hexdigest(6)}"
        # None if the user has no home folder.
        self._state_root: Path | None = None
        with suppress(RuntimeError):
            self._state_root = files.state_folder() / STATE_ROOT_NAME

    def choose_folder(self) -> Path | None:
        """Return the folder for this target's runs, preferably on its own disk, or None if none can be written to."""
        roots = [root for root in self._roots if _can_use(root)]
        roots.sort(key=lambda root: not is_same_disk(root, self.target))
        return roots[0] / self._name if roots else None

    def list_removable_runs(self) -> list[BackupRun]:
        """Return the runs of every target that are neither pinned nor in progress, oldest first."""
        folders = (folder for root in self._roots if _can_use(root) for folder in _list_folders(root))
        runs = (run for folder in folders for run in _list_runs(folder))
        return sorted(run for run in runs if not run.is_pinned and not locks.is_locked(run.lock_path))

    def load_record(self) -> ServerRecord:
        return _load_record(self._state_root / self._name) if self._state_root else ServerRecord()

    def save_record(self, record: ServerRecord) -> None:
        """Save the record if possible. A user without a writable home folder can still sync."""
        if self._state_root:
            with suppress(OSError, LocalFile):
                _make_private_folder(self._state_root / self._name)
                with aside(self._state_root / self._name / RECORD_NAME) as file:
                    file.write(msgspec.json.encode(record))

    def list_runs_before_restore(self, address: str, fingerprint: str, former: set[str]) -> list[BackupRun]:
        """Return the runs of every target that last synced before the server got its current `fingerprint`.

        `former` has the server's earlier fingerprints, if this target knows any.
        """
        names = set()
        for folder in _list_folders(self._state_root) if self._state_root else ():
            seen = _load_record(folder).fingerprints
            if seen.get(address, fingerprint) != fingerprint or former.intersection(seen.values()):
                names.add(folder.name)
        return [run for root in self._roots if _can_use(root) for name in names for run in _list_runs(root / name)]

    def list_own_folders(self) -> list[Path]:
        """Return the folders that are never uploaded or deleted, which may not exist yet."""
        folders = list(self._roots)
        with suppress(RuntimeError):
            folders.append(files.cache_folder())
        return folders

    @cached_property
    def _roots(self) -> list[Path]:
        """The root in the state folder, and the one at the top of the target's disk if that is another disk."""
        roots = [self._state_root] if self._state_root else []
        if roots and is_same_disk(roots[0], self.target):
            return roots
        ancestors = (self.target, *self.target.parents)
        top = next((path for path in ancestors if os.path.ismount(path)), ancestors[-1])
        if top != self.target:
            name = ".cloudgrpc-backups"
            if sys.platform != "win32":
                name += f"-{os.getuid()}"
            roots.append(top / name)
        return roots


class OwnFolderExcludes(ExcludePatterns):
    """The user's patterns, plus the backup and cache folders, which no pattern can include again."""

    def __init__(self, patterns: ExcludePatterns, top: Path, chosen_folder: Path | None = None) -> None:
        """`top` is the local folder of the transfer, and `chosen_folder` is the user's own folder for backups."""
        super().__init__()
        own_folders = BackupFolders(top).list_own_folders() + ([chosen_folder] if chosen_folder else [])
        self._user_patterns = patterns
        real_top = Path(os.path.realpath(top))
        self._top_parts = real_top.parts
        real_folders = (Path(os.path.realpath(folder)) for folder in own_folders)
        inside = [folder for folder in real_folders if real_top in folder.parents]
        self._own_keys = {path_key(folder.relative_to(real_top).parts) for folder in inside}
        self._own_names = {folder.name for folder in inside} | {ending[-1] for ending in OWN_PATH_ENDINGS}

    def __bool__(self) -> bool:
        return True

    def matches(self, path: PurePath, top: PurePath, *, is_folder: bool) -> bool:
        name = path.name
        if name in self._own_names:
            parts = path.relative_to(top).parts
            if path_key(parts) in self._own_keys or (*self._top_parts, *parts)[-2:] in OWN_PATH_ENDINGS:
                return True
        return bool(DISK_ROOT_NAME.fullmatch(name)) or self._user_patterns.matches(path, top, is_folder=is_folder)


def create_run(folder: Path) -> BackupRun:
    """Create a new run in a folder from `BackupFolders.choose_folder`. Raises: OSError."""
    _make_private_folder(folder)
    now = datetime.now(UTC)
    name = now.strftime(RUN_TIME_FORMAT)
    for number in itertools.count(1):
        run = BackupRun(now, number, folder / (name if number == 1 else f"{name}-{number}"))
        with suppress(FileExistsError):
            run.path.mkdir(0o700)
            break
    return run


def is_same_disk(path: Path, other: Path) -> bool:
    """Return whether two paths, which may not exist yet, are on one file system."""
    with suppress(OSError):
        return disk_features.find_existing(path).stat().st_dev == disk_features.find_existing(other).stat().st_dev
    return False


def _make_private_folder(folder: Path) -> None:
    """Create ROOT/TARGET, unless it exists. Raises: OSError."""
    folder.parent.mkdir(0o700, parents=True, exist_ok=True)
    if not _can_use(folder.parent):
        raise PermissionError(f"{folder.parent} belongs to someone else")
    folder.mkdir(0o700, exist_ok=True)


def _can_use(root: Path) -> bool:
    """Return whether a root exists or can be created. On a shared disk, another user may have taken its name."""
    if not os.access(disk_features.find_existing(root), os.W_OK | os.X_OK):
        return False
    try:
        state = root.stat() if root.name == STATE_ROOT_NAME else root.lstat()
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    if not stat.S_ISDIR(state.st_mode):
        return False
    if sys.platform == "win32":
        return not files.is_link(state)
    # A disk without modes has no owners either.
    return state.st_uid == os.getuid() or not disk_features.get_features(root, state).has_modes


def _list_folders(folder: Path) -> list[Path]:
    with suppress(OSError), os.scandir(folder) as entries:
        return [folder / entry.name for entry in entries if entry.is_dir(follow_symlinks=False)]
    return []


def _list_runs(folder: Path) -> Iterator[BackupRun]:
    for path in _list_folders(folder):
        if match := RUN_NAME.fullmatch(path.name):
            with suppress(ValueError):
                started_at = datetime.fromisoformat(match[1][:11] + match[1][11:].replace("-", ":"))
                yield BackupRun(started_at, int(match[2] or 1), path)


def _load_record(folder: Path) -> ServerRecord:
    with suppress(OSError, msgspec.DecodeError):
        return msgspec.json.decode((folder / RECORD_NAME).read_bytes(), type=ServerRecord)
    return ServerRecord()
