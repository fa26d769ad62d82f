"""Upload and download folders for the Python library, like the shell's `sync` command."""

from __future__ import annotations

import logging
import os
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers import sync
from cloudgrpc.client.transfers.download_backups import DownloadBackups
from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.sync_backups import BackupOptions
from cloudgrpc.client.transfers.sync_plan import list_files_to_read, plan_sync
from cloudgrpc.client.transfers.transfer import UNWATCHED
from cloudgrpc.errors import InvalidField, LocalFile, Missing, SyncClash
from cloudgrpc.library.records import Synced

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.client.address import Address
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.sync_report import SyncReport
    from cloudgrpc.errors import CloudError
    from cloudgrpc.library.operation import TransferOperation
    from cloudgrpc.library.paths import ExactPathResolver


def sync_folder(
    paths: ExactPathResolver,
    operation: TransferOperation,
    folder: Path,
    address: Address,
    exclude: Sequence[str],
    *,
    is_up: bool,
    delete: bool,
    backup: bool = True,
    backup_dir: Path | None = None,
) -> Synced:
    """Sync a local folder with a remote one.

    Raises: the first error, or SyncClash. Its notes give any other errors, and say what was kept.
    """
    if is_up and not folder.is_dir():
        raise LocalFile(path=folder, reason="isn't a folder")
    if backup_dir and not backup:
        raise InvalidField(field="backup_dir", reason="can't be combined with backup=False")
    excludes = ExcludePatterns([exclude] if isinstance(exclude, str) else exclude).with_ignore_file(folder)
    if is_up:
        try:
            paths.places.at(address)
        except Missing:
            # Create the target's missing parent folders. The sync creates the target itself.
            paths.prepare_target(address)
    request = sync.SyncRequest(folder, str(address), excludes, BackupOptions(backup, backup_dir), is_upload=is_up)
    direction = sync.open_sync(paths.places, operation.transfers, request)
    with closing(direction.local):
        # An empty source could be an unmounted disk, so don't let it wipe the target.
        if delete and sync.would_empty_target(direction):
            raise InvalidField(
                field="delete",
                reason=f"{direction.source.path} is empty, so everything in {direction.target.path} would be deleted",
            )
        files_to_read = list_files_to_read(direction, is_trusting_times=True, is_deleting=delete)
        plan = plan_sync(direction, UNWATCHED, files_to_read, is_deleting=delete)
        operation.check()
        report = sync.run_sync(direction, plan, lambda _title, size, _files: operation.begin(size))
    _raise_if_failed(report)
    return _to_synced(report)


@contextmanager
def open_backups(
    session: Session, file_ids: Mapping[Path, str], *, is_enabled: bool = True
) -> Iterator[DownloadBackups]:
    """Yield the backups for downloads to these paths, and then log what was kept."""
    folder = Path(os.path.commonpath([path.parent for path in file_ids]))
    with closing(DownloadBackups(session, folder, file_ids, is_enabled=is_enabled)) as backups:
        try:
            yield backups
        finally:
            for line in backups.summary.describe():
                logging.getLogger("cloudgrpc").warning("%s", line)


def raise_first(failures: Sequence[CloudError], notes: Sequence[str] = ()) -> None:
    """Raise the first error, if there is one, with the others and `notes` attached as notes."""
    if failures:
        first, *others = failures
        for note in (*map(str, others), *notes):
            first.add_note(note)
        raise first


def _raise_if_failed(report: SyncReport) -> None:
    clashes = [SyncClash(count=f"{report.plan.clashes:,}")] if report.plan.clashes else []
    raise_first([*report.failures, *clashes], [*report.warnings, *report.describe_backups()])


def _to_synced(report: SyncReport) -> Synced:
    backups = report.backups
    return Synced(
        report.outcome.files,
        report.outcome.size,
        report.reused_counts.total(),
        report.plan.same,
        report.deleted_count,
        tuple(report.skipped),
        deleted_files=report.deleted_files,
        excluded=report.plan.excluded,
        kept=backups.kept_files,
        backup_dir=backups.folder if backups.kept_files else None,
        not_kept=tuple(backups.not_kept),
        notes=(*report.warnings, *report.describe_backups()),
    )
