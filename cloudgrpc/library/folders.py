"""Upload and download folders for the Python library, like the shell's `sync` command."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.transfers import sync
from cloudgrpc.client.transfers.attributes import supports_attributes
from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
from cloudgrpc.client.transfers.transfer import UNWATCHED
from cloudgrpc.core.files.sync import SyncAction
from cloudgrpc.errors import InvalidField, LocalFile, Missing, SyncClash
from cloudgrpc.library.records import Synced

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.address import Address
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
) -> Synced:
    """Sync a local folder with a remote one.

    Raises: the first error, with any others attached as notes; SyncClash.
    """
    if is_up and not folder.is_dir():
        raise LocalFile(path=folder, reason="isn't a folder")
    session = paths.places.session
    transfers = operation.transfers
    excludes = ExcludePatterns([exclude] if isinstance(exclude, str) else exclude).with_ignore_file(folder)
    if is_up:
        try:
            paths.places.at(address)
        except Missing:
            # Create the target's missing parent folders. The sync creates the target itself.
            paths.prepare_target(address)
    drive = DriveSide(paths.places, str(address), excludes, is_target=is_up)
    local = LocalSide(folder, excludes, with_links=supports_attributes(session))
    direction = (
        sync.UploadSync(session, transfers, local, drive) if is_up else sync.DownloadSync(transfers, drive, local)
    )
    # An empty source could be an unmounted disk, so don't let it wipe the target.
    if delete and sync.would_empty_target(direction):
        raise InvalidField(
            field="delete",
            reason=f"{direction.source.path} is empty, so everything in {direction.target.path} would be deleted",
        )
    try:
        return _run(direction, operation, delete)
    finally:
        local.digests.save()


def raise_first(failures: Sequence[CloudError]) -> None:
    """Raise the first error, if there is one, with the others attached as notes."""
    if failures:
        first, *others = failures
        for other in others:
            first.add_note(str(other))
        raise first


def _run(direction: sync.UploadSync | sync.DownloadSync, operation: TransferOperation, delete: bool) -> Synced:
    plan = sync.plan_sync(
        direction, UNWATCHED, sync.list_files_to_read(direction, is_trusting_times=True), is_deleting=delete
    )
    operation.check()
    result = sync.run_sync(direction, plan, lambda _title, size, _files: operation.begin(size))
    raise_first(result.failures)
    if plan.clashes:
        raise SyncClash(count=f"{plan.clashes:,}")
    skipped = tuple(sync.describe_skipped(direction, step) for step in plan.steps if step.action is SyncAction.LEAVE)
    return Synced(
        result.outcome.files,
        result.outcome.size,
        result.reused_counts.total(),
        plan.same,
        result.deleted_count,
        skipped,
    )
