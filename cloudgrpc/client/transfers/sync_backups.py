"""Keep the local files that a sync replaces or deletes, without filling a disk.

A file is kept at the moment it's replaced, so a save during its download is kept too. `backup_folders` describes where
the files go by default.
"""

from __future__ import annotations

import errno
import itertools
import os
import shutil
import stat
import threading
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.transfers.attributes import attributes_from_stat, restore
from cloudgrpc.client.transfers.backup_folders import (
    KEEP_DAYS,
    BackupFolders,
    BackupRun,
    ServerRecord,
    create_run,
    is_same_disk,
)
from cloudgrpc.client.transfers.local_files import local_fault, opened
from cloudgrpc.client.transfers.partial_file import aside
from cloudgrpc.common.system import files, flushing
from cloudgrpc.common.system.disk_features import find_existing
from cloudgrpc.core.files.paths import make_numbered_name
from cloudgrpc.core.files.sync_space import choose_unkept, get_margin_bytes
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import LocalFile, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from cloudgrpc.core.files.sync import Key, Names, SyncItem


@dataclass(frozen=True)
class BackupOptions:
    is_enabled: bool = True
    # The folder that the user chose instead of the default. Nothing in it is ever overwritten or removed.
    folder: Path | None = None


NO_BACKUPS = BackupOptions(is_enabled=False)


@dataclass
class BackupSummary:
    """What a sync kept, or would keep."""

    folder: Path | None = None
    kept_files: int = 0
    kept_bytes: int = 0
    # The files that were replaced or deleted without a copy, because the user turned backups off.
    not_kept: list[Path] = field(default_factory=list)
    # Whether the copies are removed after KEEP_DAYS.
    expires: bool = True
    is_on_other_disk: bool = False
    # The number of earlier runs that were removed before they expired, to make room.
    pruned_runs: int = 0
    # Whether the server has been restored or reverted, so that it may have lost files.
    is_server_restored: bool = False

    def describe(self, *, is_dry_run: bool = False) -> list[str]:
        """Return the sentences that say what was kept, where and for how long."""
        lines = []
        if self.kept_files:
            verb = "Would keep" if is_dry_run else "Kept"
            kept = f"{count_noun(self.kept_files, 'replaced or deleted file')} ({format_size(self.kept_bytes)})"
            duration = f" for {KEEP_DAYS} days" if self.expires else ""
            disk = ", which is on a different disk" if self.is_on_other_disk else ""
            lines.append(f"{verb} {kept}{duration} in {self.folder}{disk}")
        if self.pruned_runs:
            removed = "Would remove" if is_dry_run else "Removed"
            lines.append(f"{removed} the copies from {count_noun(self.pruned_runs, 'earlier sync')} to make room.")
        if self.is_server_restored:
            lines.append(
                "The server was restored or reverted, so it may have lost files. Existing copies will never be "
                "removed automatically. The same applies to new copies until a sync with --delete completes."
            )
        return lines


def count_noun(number: int, noun: str) -> str:
    return f"{number:,} {noun}" if number == 1 else f"{number:,} {noun}s"


class LocalBackups:
    """The backups of one sync. `replace` and `delete` are thread-safe."""

    def __init__(self, target: Path, options: BackupOptions) -> None:
        """Set up the backups without changing anything. Raises: UsageWrong if the chosen folder can't be used."""
        self.summary = BackupSummary(expires=options.folder is None)
        # The files that won't be kept, as found by `plan_space`. Unless backups are off, they're left as they are.
        self.unkept: dict[Key, SyncItem] = {}
        self._refusal_reason = ""
        self._options = options
        self._defaults = BackupFolders(target)
        self._record = ServerRecord()
        self._runs_to_pin: list[BackupRun] = []
        self._runs_to_remove: list[BackupRun] = []
        self._lock = threading.Lock()
        self._run: BackupRun | None = None
        self._run_lock: int | None = None
        # The folders created for this run, by their path in the target.
        self._folders: dict[Names, Path] = {}
        if options.folder:
            _check_chosen_folder(options.folder, self._defaults.target)

    def check_target(self) -> None:
        """Check that a download wouldn't change a backup folder or the cache. Raises: UsageWrong."""
        for folder in self._defaults.list_own_folders():
            if self._defaults.target.is_relative_to(os.path.realpath(folder)):
                raise UsageWrong(reason=f"can't sync into {folder} because it's reserved for backups or the cache")

    def remember_server(self, address: str, fingerprint: str) -> None:
        """Record the server's fingerprint after an upload, so that even the first download notices a restore."""
        if fingerprint and not self._defaults.load_record().fingerprints:
            self._defaults.save_record(ServerRecord({address: fingerprint}))

    def observe_server(self, address: str, fingerprint: str, *, is_dry_run: bool) -> None:
        """Pin everything kept so far if the server has been restored. Call this before a download lists its target.

        Raises: LocalFile.
        """
        saved = self._defaults.load_record()
        # A recovered server may have a new address.
        known = {saved.fingerprints[address]} if address in saved.fingerprints else set(saved.fingerprints.values())
        has_changed = bool(fingerprint and known) and fingerprint not in known
        if has_changed:
            # All addresses that led to the old data now lead to the new.
            fingerprints = {other: fingerprint if old in known else old for other, old in saved.fingerprints.items()}
        else:
            fingerprints = dict(saved.fingerprints)
        if fingerprint:
            fingerprints[address] = fingerprint
            # This sync also prunes the runs of other targets, which may not have noticed the restore yet.
            former = known if has_changed else set()
            self._runs_to_pin = self._defaults.list_runs_before_restore(address, fingerprint, former)
        self._record = ServerRecord(fingerprints, is_recovering=saved.is_recovering or has_changed)
        if self._record.is_recovering:
            self.summary.is_server_restored = True
            self.summary.expires = False
        if is_dry_run:
            return
        for run in self._runs_to_pin:
            run.pin()
        if self._record != saved:
            self._defaults.save_record(self._record)
        if self._options.folder:
            try:
                # If it's inside the target, the listing must find it, so that the folders above it aren't deleted.
                self._options.folder.mkdir(0o700, parents=True, exist_ok=True)
            except OSError as error:
                raise local_fault(error, self._options.folder) from error

    def end_recovery(self) -> None:
        """Record that the target now mirrors the restored server, so that later copies may expire again."""
        if self._record.is_recovering:
            self._defaults.save_record(ServerRecord(self._record.fingerprints))

    def plan_space(
        self, replaced: Sequence[SyncItem], deleted: Sequence[SyncItem], transfer_sizes: Sequence[int]
    ) -> None:
        """Choose the earlier runs to remove and the files that can't be kept, without changing anything.

        `transfer_sizes` has the number of bytes that each download still has to write.
        """
        runs = [run for run in self._defaults.list_removable_runs() if run not in self._runs_to_pin]
        self._runs_to_remove = [run for run in runs if run.is_expired]
        target = self._defaults.target
        losses = [*replaced, *deleted]
        folder = self._options.folder or (self._defaults.choose_folder() if losses else None)
        unkept = losses
        if losses and self._options.is_enabled:
            self._refusal_reason = "there isn't enough room" if folder else "there's no writable folder"
            if folder:
                self.summary.folder = folder
                self.summary.is_on_other_disk = not is_same_disk(folder, target)
                # On the target's own disk, a file is kept by renaming it, which needs no room.
                unkept = self._plan_copies(_DiskSpace(folder, runs), losses) if self.summary.is_on_other_disk else []
        self.unkept = {item.key: item for item in unkept}
        # A replaced file that doesn't stay on this disk leaves its space to the next download.
        freed_sizes = [item.size for item in replaced if self.summary.is_on_other_disk or item.key in self.unkept]
        if transfer_sizes:
            self._prune(_DiskSpace(target, runs), sum(transfer_sizes) - sum(freed_sizes) + max(freed_sizes, default=0))

    def predict(self, item: SyncItem, path: Path) -> None:
        """Count a file that a dry run would replace or delete."""
        if item.key in self.unkept:
            self.summary.not_kept.append(path)
        else:
            self.summary.kept_files += 1
            self.summary.kept_bytes += item.size

    def remove_old_runs(self) -> None:
        """Remove the runs that `plan_space` chose."""
        for run in self._runs_to_remove:
            run.remove()

    def will_keep(self, key: Key) -> bool:
        return self._options.is_enabled and key not in self.unkept

    def find_refusal(self, key: Key, path: Path) -> LocalFile | None:
        """Return an error if a file must be left as it is because it can't be kept."""
        if not (self._options.is_enabled and key in self.unkept):
            return None
        return LocalFile(path=path, reason=f"was left unchanged because {self._refusal_reason} for a copy")

    def replace(self, new: str | Path, path: Path, names: Names) -> None:
        """Keep the file at `path`, and rename `new` over it. `names` is its path in the target.

        Raises: OSError, LocalFile.
        """
        with self._lock, self._keep(path, names):
            files.replace(new, path)

    def delete(self, path: Path, names: Names) -> None:
        """Keep the file at `path`, and remove it from the target. Raises: OSError, LocalFile."""
        with self._lock, self._keep(path, names, may_link=False) as is_still_there:
            if is_still_there:
                path.unlink()

    def close(self) -> None:
        if self._run and self._run_lock is not None:
            os.close(self._run_lock)
            self._run_lock = None
            with suppress(OSError):
                self._run.lock_path.unlink()

    def _plan_copies(self, disk: _DiskSpace, losses: Sequence[SyncItem]) -> list[SyncItem]:
        """Make room for copies on another disk, and return the files that still don't fit."""
        needed_bytes = sum(item.size for item in losses)
        shortfall_bytes = needed_bytes + disk.margin_bytes - disk.free_bytes
        if shortfall_bytes <= 0:
            return []
        unkept = choose_unkept(losses, shortfall_bytes - disk.measure_removable_bytes())
        self._prune(disk, needed_bytes - sum(item.size for item in unkept))
        return unkept

    def _prune(self, disk: _DiskSpace, needed_bytes: int) -> None:
        """Choose the oldest runs on a disk for removal, until it has room for `needed_bytes` and its margin.

        If removing all of them wouldn't restore the margin, only make room for `needed_bytes`. If it wouldn't even do
        that, remove none.
        """
        shortfall_bytes = needed_bytes + disk.margin_bytes - disk.free_bytes
        if shortfall_bytes <= 0:
            return
        removable_bytes = disk.measure_removable_bytes()
        if shortfall_bytes > removable_bytes:
            shortfall_bytes -= disk.margin_bytes
        if shortfall_bytes > removable_bytes:
            return
        for run in disk.iter_runs():
            if shortfall_bytes <= 0:
                return
            shortfall_bytes -= run.size_bytes
            if not run.is_expired:
                self._runs_to_remove.append(run)
                self.summary.pruned_runs += 1

    @contextmanager
    def _keep(self, path: Path, names: Names, *, may_link: bool = True) -> Iterator[bool]:
        """Put a file in the backup folder, and yield whether it's still at `path` too. Undo that if the block fails."""
        state = path.lstat()
        try:
            backup = _find_free_path(files.allow_long_path(self._make_folder(names[:-1]) / names[-1]))
            is_still_there = self._store(path, backup, state, may_link=may_link)
        except OSError as error:
            if files.is_in_use(error):
                raise
            reason = f"was left unchanged because a copy couldn't be kept ({describe_os_error(error)})"
            raise LocalFile(path=path, reason=reason) from error
        try:
            yield is_still_there
        except OSError, LocalFile:
            with suppress(OSError):
                if is_still_there:
                    backup.unlink()
                elif not os.path.lexists(path):
                    backup.rename(path)
            raise
        self.summary.kept_files += 1
        self.summary.kept_bytes += state.st_size

    def _store(self, path: Path, backup: Path, state: os.stat_result, *, may_link: bool) -> bool:
        """Link, rename or copy a file, and return whether it's still at `path`. Raises: OSError, LocalFile."""
        if may_link:
            # With a link, the name never vanishes, and a program that has the file open goes on writing to the copy.
            with suppress(OSError, NotImplementedError):
                os.link(path, backup, follow_symlinks=False)
                return True
        try:
            path.rename(backup)
        except OSError as error:
            if error.errno != errno.EXDEV:
                raise
        else:
            return False
        disk = _DiskSpace(backup, runs=[])
        if state.st_size > max(disk.free_bytes - disk.margin_bytes, 0):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        _copy(path, backup, state)
        self.summary.is_on_other_disk = True
        return True

    def _make_folder(self, names: Names) -> Path:
        """Create the backup folder for the files in one of the target's folders. Raises: OSError."""
        if names not in self._folders:
            if names:
                path = files.allow_long_path(self._make_folder(names[:-1]) / names[-1])
                folder = _find_free_path(path, may_be_folder=True)
                folder.mkdir(0o700, exist_ok=True)
            else:
                folder = self.summary.folder = self._make_top_folder()
            self._folders[names] = folder
        return self._folders[names]

    def _make_top_folder(self) -> Path:
        if self._options.folder:
            return self._options.folder
        folder = self._defaults.choose_folder()
        if folder is None:
            raise PermissionError(errno.EACCES, "there's no writable folder")
        run = create_run(folder)
        if self._record.is_recovering:
            run.pin()
        self._run = run
        self._run_lock = files.open_locked(str(run.lock_path), 0o600)
        return run.path


class _DiskSpace:
    """The free space on the disk that stores a path, and the earlier runs that could make more."""

    def __init__(self, path: Path, runs: Sequence[BackupRun]) -> None:
        self._path = path
        self._runs = runs
        total_bytes = free_bytes = 0
        with suppress(OSError):
            total_bytes, _, free_bytes = shutil.disk_usage(find_existing(path))
        # Some network file systems report no size at all.
        self.free_bytes = free_bytes if total_bytes else 1 << 62
        self.margin_bytes = get_margin_bytes(total_bytes)

    def iter_runs(self) -> Iterator[BackupRun]:
        return (run for run in self._runs if is_same_disk(run.path, self._path))

    def measure_removable_bytes(self) -> int:
        return sum(run.size_bytes for run in self.iter_runs())


def _check_chosen_folder(folder: Path, real_target: Path) -> None:
    if real_target.is_relative_to(os.path.realpath(folder)):
        raise UsageWrong(reason=f"the backup folder {folder} can't be the target or contain it")
    existing = find_existing(folder)
    if not existing.is_dir() or not os.access(existing, os.W_OK | os.X_OK):
        raise UsageWrong(reason=f"can't keep backups in {folder} because {existing} isn't a writable folder")


def _find_free_path(path: Path, *, may_be_folder: bool = False) -> Path:
    """Return `path`, or a numbered name beside it if something is in the way."""
    numbered = (path.with_name(make_numbered_name(path.name, number)) for number in itertools.count(2))
    return next(
        candidate
        for candidate in itertools.chain([path], numbered)
        if not os.path.lexists(candidate) or (may_be_folder and candidate.is_dir() and not files.is_link(candidate))
    )


def _copy(path: Path, backup: Path, state: os.stat_result) -> None:
    """Copy a file or symlink to another disk, and flush it. Raises: OSError; LocalFile if it changes meanwhile."""
    if stat.S_ISLNK(state.st_mode):
        backup.symlink_to(os.readlink(path))  # noqa: PTH115 - Path would tidy the target
        flushing.flush_folder(backup.parent)
        return
    attributes = attributes_from_stat(path, state)
    with opened(path) as handle, open(handle, "rb", closefd=False) as original, aside(backup) as copy:
        restore(copy.fileno(), attributes)
        shutil.copyfileobj(original, copy)
    restore(backup, attributes)
    after = path.lstat()
    if (after.st_size, after.st_mtime_ns, after.st_ctime_ns) != (state.st_size, state.st_mtime_ns, state.st_ctime_ns):
        backup.unlink()
        raise LocalFile(path=path, reason="changed while it was being backed up, so it was skipped")
