"""Sync a local folder with a remote folder: make one match the other, transferring only what has changed.

`open_sync` lists both sides and `sync_plan.plan_sync` compares them. Then `run_sync` carries out the plan, or
`preview_sync` reports what that would do.
"""

from __future__ import annotations

import os
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.backup_folders import OwnFolderExcludes
from cloudgrpc.client.transfers.folder_download import is_ignore_file
from cloudgrpc.client.transfers.local_files import opened
from cloudgrpc.client.transfers.parallel import Outcome
from cloudgrpc.client.transfers.sync_backups import LocalBackups
from cloudgrpc.client.transfers.sync_directions import DownloadSync, UploadSync
from cloudgrpc.client.transfers.sync_drive import DriveSide
from cloudgrpc.client.transfers.sync_local import LocalSide
from cloudgrpc.client.transfers.sync_plan import list_replaced_files
from cloudgrpc.client.transfers.sync_report import SyncReport
from cloudgrpc.core.files.sync import SyncAction, SyncItemKind, list_deleted_items
from cloudgrpc.errors import CloudError, LocalFile, NameUnfit

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from contextlib import AbstractContextManager
    from pathlib import Path

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.transfers.excludes import ExcludePatterns
    from cloudgrpc.client.transfers.sync_backups import BackupOptions
    from cloudgrpc.client.transfers.sync_sides import SyncSide
    from cloudgrpc.client.transfers.transfer import Transfers
    from cloudgrpc.core.files.sync import SyncPlan, SyncStep
    from cloudgrpc.core.files.sync_case import CaseTwin

REUSE_ACTIONS = (SyncAction.RENAME, SyncAction.COPY, SyncAction.MOVE, SyncAction.UPDATE)


@dataclass(frozen=True)
class SyncRequest:
    local_path: Path
    remote_path: str
    excludes: ExcludePatterns
    backups: BackupOptions
    is_upload: bool
    is_dry_run: bool = False
    # Whether an upload also sends the unchanged files that are only on offline nodes.
    resends_unreadable: bool = False


def open_sync(places: Places, transfers: Transfers, request: SyncRequest) -> UploadSync | DownloadSync:
    """List both sides. The caller must close the local one. Raises: UsageWrong, LocalFile, any gateway error."""
    session = places.session
    backups = LocalBackups(request.local_path, request.backups)
    excludes = OwnFolderExcludes(request.excludes, request.local_path, request.backups.folder)
    if not request.is_upload:
        backups.check_target()
    drive = DriveSide(
        places,
        request.remote_path,
        excludes,
        is_target=request.is_upload,
        resends_unreadable=request.resends_unreadable,
    )
    if not request.is_upload:
        backups.observe_server(session.gateway.address, drive.data_fingerprint, is_dry_run=request.is_dry_run)
    elif not request.is_dry_run:
        backups.remember_server(session.gateway.address, drive.data_fingerprint)
    local = LocalSide(request.local_path, excludes, backups=backups)
    if request.is_upload:
        return UploadSync(session, transfers, local, drive)
    return DownloadSync(transfers, drive, local)


def would_empty_target(sync: UploadSync | DownloadSync) -> bool:
    """Return whether syncing with deletion would delete every file, for example if a disk isn't mounted."""
    return not _has_content(sync.source) and _has_content(sync.target)


def preview_sync(sync: UploadSync | DownloadSync, plan: SyncPlan) -> SyncReport:
    """Return the report that `run_sync` would return if nothing unexpected happened."""
    report = SyncReport(plan, sync.local.backups.summary, is_dry_run=True)
    steps = _start_report(sync, plan, report)
    blocking_failures = sync.find_listing_failures(plan)
    files = [step.item for step in steps if step.action is SyncAction.SEND]
    if isinstance(sync, UploadSync):
        errors = {item.key: _find_read_error(sync.local.files[item.key].path) for item in files}
        blocking_failures += filter(None, errors.values())
        files = [item for item in files if not errors[item.key]]
    counts = Counter(step.action for step in steps)
    report.outcome = Outcome(len(files), sum(item.size for item in files), folders=counts[SyncAction.MAKE])
    report.reused_counts = Counter({action: counts[action] for action in REUSE_ACTIONS})
    report.failures = blocking_failures + report.failures
    deletion_count = counts[SyncAction.CLEAR] + counts[SyncAction.DELETE]
    report.has_skipped_deletions = bool(deletion_count and blocking_failures)
    deleted = [] if blocking_failures else list_deleted_items(steps, sync.target.items)
    deleted_files = [item for item in deleted if item.kind is SyncItemKind.FILE]
    report.deleted_folders = len(deleted) - len(deleted_files)
    if isinstance(sync, DownloadSync):
        backups = sync.local.backups
        left = {item.key: backups.find_refusal(item.key, sync.local.path_of(item.names)) for item in deleted_files}
        report.failures += filter(None, left.values())
        deleted_files = [item for item in deleted_files if not left[item.key]]
        for item in (*list_replaced_files(sync, steps), *deleted_files):
            backups.predict(item, sync.local.path_of(item.names))
    report.deleted_files = len(deleted_files)
    return report


def run_sync(
    sync: UploadSync | DownloadSync,
    plan: SyncPlan,
    show_progress: Callable[[str, int, int], AbstractContextManager[Meter]],
) -> SyncReport:
    """Run a sync: move aside the items that are in the way, transfer, then delete what isn't in the source.

    Nothing is deleted if a listing or a transfer failed, because an item might then only appear to be gone.
    `show_progress` opens a progress bar, given a title, a byte count and a file count.
    """
    report = SyncReport(plan, sync.local.backups.summary, is_dry_run=False)
    steps = _start_report(sync, plan, report)
    sync.local.backups.remove_old_runs()
    try:
        blocking_failures = sync.find_listing_failures(plan) + _transfer(sync, steps, report, show_progress)
        report.failures = blocking_failures + report.failures
        if blocking_failures:
            report.has_skipped_deletions = any(step.action in {SyncAction.CLEAR, SyncAction.DELETE} for step in steps)
        else:
            _delete_and_finish(sync, plan, report)
    finally:
        sync.target.put_back()
    report.deleted_files = sync.target.deleted_files
    report.deleted_folders = sync.target.deleted_folders
    report.warnings += sync.target.warnings
    if isinstance(sync, DownloadSync) and plan.is_deleting and not report.failures and not plan.clashes:
        sync.local.backups.end_recovery()
    return report


@dataclass
class Deletions:
    """The number of items deleted, and any errors."""

    done: int = 0
    failures: list[CloudError] = field(default_factory=list)


def run_deletions(sync: UploadSync | DownloadSync, plan: SyncPlan, *actions: SyncAction) -> Deletions:
    """Delete the item of every step with one of the actions, which are SyncAction.CLEAR and SyncAction.DELETE."""
    deletions = Deletions()
    for step in plan.steps:
        if step.action in actions:
            deletions.done += sync.target.delete(step.item, on_error=deletions.failures.append)
    return deletions


def describe_skipped(sync: UploadSync | DownloadSync, step: SyncStep) -> str:
    """Return a message explaining why the item in a SyncAction.LEAVE step is left alone."""
    if not step.reason:
        return sync.source.describe_skipped(step.item)
    path = sync.drive.display_path(step.item)
    return f"{path} {'was kept' if isinstance(sync, UploadSync) else 'was skipped'} because {step.reason}"


def _start_report(sync: UploadSync | DownloadSync, plan: SyncPlan, report: SyncReport) -> list[SyncStep]:
    """Report what is already known to be skipped, and return the other steps. None of this prevents deletions."""
    if not _has_content(sync.source) and not sync.source.failures:
        advice = " If it's on another disk, check that the disk is mounted." if isinstance(sync, UploadSync) else ""
        report.warnings.append(f"{sync.source.path} has no files to sync.{advice}")
    report.failures += [_explain_twin(sync, twin) for twin in sync.case_matches.twins]
    error_type = LocalFile if isinstance(sync, UploadSync) else NameUnfit
    steps = []
    for step in plan.steps:
        key = step.item.key
        may_replace = step.action is SyncAction.SEND and key in sync.local.backups.unkept
        if step.is_failure:
            report.failures.append(error_type.with_message(f"{describe_skipped(sync, step)}."))
        elif step.action is SyncAction.LEAVE:
            report.skipped.append(describe_skipped(sync, step))
        elif may_replace and (refusal := sync.local.backups.find_refusal(key, sync.local.path_of(step.item.names))):
            report.failures.append(refusal)
        else:
            steps.append(step)
    return steps


def _transfer(
    sync: UploadSync | DownloadSync,
    steps: Sequence[SyncStep],
    report: SyncReport,
    show_progress: Callable[[str, int, int], AbstractContextManager[Meter]],
) -> list[CloudError]:
    """Run all steps except the deletions, and return the failures."""
    failures = []
    for step in steps:
        try:
            if step.action is SyncAction.RENAME:
                sync.target.rename(step.item)
                report.reused_counts[SyncAction.RENAME] += 1
            elif step.action is SyncAction.CLEAR:
                sync.target.set_aside(step.item)
        except CloudError as error:
            failures.append(error)
    files = [step.item for step in steps if step.action is SyncAction.SEND]
    with show_progress(sync.progress_title, sum(file.size for file in files), len(files)) as meter:
        report.outcome, reused_counts = sync.apply(steps, meter)
    report.reused_counts.update(reused_counts)
    return failures + report.outcome.failures


def _delete_and_finish(sync: UploadSync | DownloadSync, plan: SyncPlan, report: SyncReport) -> None:
    deletions = run_deletions(sync, plan, SyncAction.CLEAR, SyncAction.DELETE)
    report.deleted_count = deletions.done
    report.failures += deletions.failures
    try:
        # Update folders last, because deleting an item changes its folder's modification time.
        sync.update_folders()
    except CloudError as error:
        report.failures.append(error)


def _has_content(side: SyncSide) -> bool:
    """Return whether a side has any file apart from ignore files, which a download never deletes."""
    return any(item.kind is SyncItemKind.FILE and not is_ignore_file(item.names[-1]) for item in side.items)


def _explain_twin(sync: UploadSync | DownloadSync, twin: CaseTwin) -> NameUnfit:
    path = sync.drive.display_path(twin.item)
    preferred = sync.drive.display_path(twin.preferred)
    if twin.is_merged:
        return NameUnfit.with_message(f"{path} was merged with {preferred} because this disk ignores case.")
    kind = "the folder" if twin.preferred.kind is SyncItemKind.FOLDER else "the newer"
    return NameUnfit(path=path, reason=f"this disk ignores case, so {kind} {preferred} takes its place")


def _find_read_error(path: Path) -> LocalFile | None:
    try:
        if not os.path.islink(path):  # noqa: PTH114 - Path raises without permission
            with opened(path):
                pass
    except LocalFile as error:
        return error
    return None
