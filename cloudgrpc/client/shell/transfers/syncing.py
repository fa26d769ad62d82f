"""Run the shell's `sync` command and print its result."""

from __future__ import annotations

import sys
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.address import SHARED
from cloudgrpc.client.shell.transfers.outcomes import describe_totals, print_note, raise_failures
from cloudgrpc.client.shell.transfers.resume_hints import explain_how_to_resume, format_command, format_resume_hint
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.client.transfers.sync import (
    SyncRequest,
    describe_skipped,
    open_sync,
    preview_sync,
    run_sync,
    would_empty_target,
)
from cloudgrpc.client.transfers.sync_backups import BackupOptions
from cloudgrpc.client.transfers.sync_directions import DownloadSync, UploadSync
from cloudgrpc.client.transfers.sync_plan import list_files_to_read, plan_sync
from cloudgrpc.common.system.files import exists
from cloudgrpc.core.files.sync import SyncAction, SyncItemKind
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import LocalFile, SyncClash, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.shell.transfers.options import TransferOptions
    from cloudgrpc.client.transfers.sync_report import SyncReport
    from cloudgrpc.core.files.sync import SyncPlan, SyncStep

KIND_LABELS = {
    SyncItemKind.FILE: "a file",
    SyncItemKind.FOLDER: "a folder",
    SyncItemKind.OTHER: "a symlink or special file",
    SyncItemKind.EXCLUDED: "excluded",
}
REUSE_LABELS = {SyncAction.MOVE: "moved", SyncAction.COPY: "copied", SyncAction.UPDATE: "updated"}

# How many of the files that can't be kept are named before the question.
MAX_NAMED_FILES = 10

# The prefix that marks an argument as a path in the drive.
DRIVE_PREFIX = "drive:"


@dataclass(frozen=True)
class SyncOptions:
    is_deleting: bool = False
    # Whether to only show what the sync would do.
    is_dry_run: bool = False
    # Whether to read local files even if their digests are cached.
    ignores_cached_checksums: bool = False
    # Whether to continue even if the source is empty.
    is_confirmed: bool = False
    is_json: bool = False
    backup_dir: str | None = None
    keeps_backups: bool = True


class SyncCommand:
    def __init__(
        self, session: Session, places: Places, options: SyncOptions, transfer_options: TransferOptions
    ) -> None:
        self._places = places
        self._options = options
        self._transfer_options = transfer_options
        self._excludes = transfer_options.load_excludes()
        self._transfers = transfer_options.transfers(session)

    def sync(self, source: str, target: str) -> None:
        """Copy new and changed files from the `source` folder to the `target` folder.

        If a file fails, continue with the remaining files.

        Raises: a single error covering all failures, of the same type as the first; SyncClash.
        """
        sync = self._prepare_sync(source, target)
        with closing(sync.local):
            plan = self._plan_sync(sync)
            started = time.monotonic()
            report = preview_sync(sync, plan) if self._options.is_dry_run else self._run(sync, plan, source, target)
        if self._options.is_json:
            render.print_json(_to_json((source, target), sync, report))
        self._print_report(sync, report, time.monotonic() - started)
        raise_failures(report.failures, _describe_failure(report), format_resume_hint(self._transfers))
        # A clash is an item of the wrong kind in the target, such as a file where a folder is needed.
        if plan.clashes:
            raise SyncClash(count=f"{plan.clashes:,}")

    def _run(self, sync: UploadSync | DownloadSync, plan: SyncPlan, source: str, target: str) -> SyncReport:
        for step in plan.steps:
            if step.action in {SyncAction.CLASH, SyncAction.LEAVE} and not step.is_failure:
                print(_format_step(sync, step), file=sys.stderr)
        with explain_how_to_resume(self._transfers, self._build_resume_command(source, target), is_resumable=True):
            try:
                return run_sync(sync, plan, show_progress)
            except KeyboardInterrupt:
                if sync.local.backups.summary.kept_files:
                    print_note(f"The files replaced or deleted so far are in {sync.local.backups.summary.folder}")
                for warning in sync.target.warnings:
                    print_note(warning)
                raise

    def _prepare_sync(self, source: str, target: str) -> UploadSync | DownloadSync:
        """List both folders, and return an upload or a download depending on which one is in the drive.

        Raises: UsageWrong unless exactly one of the paths is in the drive.
        """
        if _is_drive_path(source) == _is_drive_path(target):
            example = f"sync photos {DRIVE_PREFIX}/photos"
            raise UsageWrong(
                reason=f"exactly one path must be in your drive and start with {DRIVE_PREFIX}, for example: {example}"
            )
        if not source or not target:
            raise UsageWrong(reason="paths can't be empty; use . for the current folder")
        is_upload = _is_drive_path(target)
        path = _require_local_path(source) if is_upload else Path(target)
        backup_dir = self._options.backup_dir
        if backup_dir is not None and (is_upload or not backup_dir or _is_drive_path(backup_dir)):
            raise UsageWrong(
                reason="--backup-dir and the target must both be on this computer; your drive has its own trash and "
                "previous versions"
            )
        request = SyncRequest(
            path,
            _strip_drive_prefix(target if is_upload else source),
            self._excludes.with_ignore_file(path),
            BackupOptions(self._options.keeps_backups, Path(backup_dir) if backup_dir else None),
            is_upload=is_upload,
            is_dry_run=self._options.is_dry_run,
            resends_unreadable=is_upload and self._options.ignores_cached_checksums,
        )
        return open_sync(self._places, self._transfers, request)

    def _plan_sync(self, sync: UploadSync | DownloadSync) -> SyncPlan:
        """Read the local files whose digests are needed, and return the sync steps.

        Deleting everything requires --yes, because an empty source may be an unmounted disk.
        """
        options = self._options
        if options.is_deleting and would_empty_target(sync) and not (options.is_confirmed or options.is_dry_run):
            reason = (
                f"{sync.source.path} is empty, so --delete would delete everything in {sync.target.path}; add --yes to "
                "confirm"
            )
            raise UsageWrong(reason=reason)
        files_to_read = list_files_to_read(
            sync, is_trusting_times=not options.ignores_cached_checksums, is_deleting=options.is_deleting
        )
        with show_progress("Comparing", sum(item.size for item in files_to_read), len(files_to_read)) as meter:
            return plan_sync(sync, meter, files_to_read, is_deleting=options.is_deleting)

    def _print_report(self, sync: UploadSync | DownloadSync, report: SyncReport, seconds: float) -> None:
        """Print a dry run's steps, the warnings, the totals and what was kept. With --json, stdout is already taken."""
        if report.is_dry_run and not self._options.is_json:
            for step in report.plan.steps:
                is_prevented = report.has_skipped_deletions and step.action is SyncAction.DELETE
                if not is_prevented and not step.is_failure:
                    print(_format_step(sync, step))
        for warning in report.warnings:
            print_note(f"Warning: {warning}")
        if self._options.is_json:
            return
        print(f"{_summarise_changes(sync, report, seconds)}; {_summarise_unchanged(report)}")
        for line in report.describe_backups():
            print(render.printable(line))

    def _build_resume_command(self, source: str, target: str) -> str:
        """Return the command line that resumes this sync."""
        options = ["--delete"] if self._options.is_deleting else []
        options += ["--yes"] if self._options.is_confirmed else []
        options += [f"--backup-dir={self._options.backup_dir}"] if self._options.backup_dir else []
        options += [] if self._options.keeps_backups else ["--no-backup"]
        return format_command("sync", options + self._transfer_options.words(), [source, target])


def _is_drive_path(arg: str) -> bool:
    return arg.startswith((DRIVE_PREFIX, SHARED))


def _strip_drive_prefix(arg: str) -> str:
    """Strip the prefix from a drive path. The prefix on its own means the current folder."""
    return arg.removeprefix(DRIVE_PREFIX) or "."


def _require_local_path(arg: str) -> Path:
    path = Path(arg)
    if not exists(path):
        raise LocalFile(path=path, reason="doesn't exist")
    return path


def _format_step(sync: UploadSync | DownloadSync, step: SyncStep) -> str:
    """Return a one-line description of a sync step for the user."""
    item = step.item
    path = render.printable(sync.target.display_path(item))
    if item.kind is SyncItemKind.FOLDER:
        path += "/"
    match step.action:
        case SyncAction.SEND:
            return f"{sync.verb:<10}{path} ({format_size(item.size)})"
        case SyncAction.MAKE:
            return f"create    {path}"
        case SyncAction.CLASH:
            return f"conflict  {path} is {KIND_LABELS[item.kind]} in the target but not in the source; left unchanged"
        case SyncAction.LEAVE:
            return f"skip      {render.printable(describe_skipped(sync, step))}"
        case SyncAction.CLEAR:
            return f"delete    {path} (to be replaced)"
    # The remaining actions are shown under their own names. Only a rename, a move or a copy has an origin.
    origin = f"{render.printable(sync.target.display_path(step.origin))} to " if step.origin else ""
    return f"{step.action:<10}{origin}{path}"


def _to_json(paths: Sequence[str], sync: UploadSync | DownloadSync, report: SyncReport) -> object:
    """Return the plan and the result as JSON data.

    source target   the paths as the user typed them
    steps           the differences, in the order they are handled, each with:
                    action: "upload", "download", "make", "delete", "clear" (delete a conflicting item),
                    "clash" (a conflicting item that is left unchanged), "leave" (can't be transferred),
                    "move" or "copy" (within the target), "rename" (case only), or "update" (time and mode only)
                    kind: "file" (including a preserved symlink), "folder", "other" or "excluded"
                    path: the path in the target; for "leave", the item's current path
                    size: in bytes; null unless the item is a file
                    from: the old path for "move", "copy" and "rename", otherwise null
    same            number of files that are identical on both sides
    extra           number of files and folders that exist only in the target and aren't deleted
    done            null in a dry run; otherwise the files, bytes and folders transferred, the number
                    of items deleted (a folder counts as one), moved, copied and updated, and the failure messages
    report          what was done, or what a dry run would do
    """
    backups = report.backups
    totals = {
        "files": report.outcome.files,
        "bytes": report.outcome.size,
        "folders": report.outcome.folders,
        **{label: report.reused_counts[action] for action, label in REUSE_LABELS.items()},
        "failures": [_to_json_text(failure) for failure in report.failures],
    }
    return {
        "source": paths[0],
        "target": paths[1],
        "steps": [_step_to_json(sync, step) for step in report.plan.steps],
        "same": report.plan.same,
        "extra": report.plan.extra,
        "done": None if report.is_dry_run else {**totals, "deleted": report.deleted_count},
        "report": {
            **totals,
            "renamed": report.reused_counts[SyncAction.RENAME],
            "deleted_files": report.deleted_files,
            "deleted_folders": report.deleted_folders,
            "extra_files": report.plan.extra_files,
            "excluded": report.plan.excluded,
            "conflicts": report.plan.clashes,
            "skipped": [_to_json_text(message) for message in report.skipped],
            "warnings": [_to_json_text(message) for message in report.warnings],
            "kept_files": backups.kept_files,
            "kept_bytes": backups.kept_bytes,
            "backup_dir": _to_json_text(backups.folder) if backups.kept_files else None,
            "backup_on_other_disk": bool(backups.kept_files) and backups.is_on_other_disk,
            "not_kept": [_to_json_text(path) for path in backups.not_kept],
            "pruned_backups": backups.pruned_runs,
            "server_restored": backups.is_server_restored,
        },
    }


def _to_json_text(value: object) -> str:
    # A local name may contain bytes that aren't valid UTF-8, which JSON can't represent.
    return str(value).encode(errors="surrogateescape").decode(errors="replace")


def _step_to_json(sync: UploadSync | DownloadSync, step: SyncStep) -> dict[str, object]:
    """Return a step as JSON data, with its path in the target, or its current path for a skipped item.

    A step only has a `reason` if its item is in the drive and can't be stored on the local disk.
    """
    action_side = sync.source if step.action is SyncAction.LEAVE else sync.target
    side = sync.drive if step.reason else action_side
    return {
        "action": sync.verb if step.action is SyncAction.SEND else step.action,
        "kind": step.item.kind,
        "path": _to_json_text(side.display_path(step.item)),
        "size": step.item.size if step.item.kind is SyncItemKind.FILE else None,
        "from": side.display_path(step.origin) if step.origin else None,
    }


def _summarise_changes(sync: UploadSync | DownloadSync, report: SyncReport, seconds: float) -> str:
    outcome = report.outcome
    if report.is_dry_run:
        phrases = [f"Would {sync.verb} {render.count(outcome.files, 'file')} ({format_size(outcome.size)})"]
    else:
        phrases = [f"{sync.past_verb} {describe_totals(outcome, seconds)}"]
    changes = [
        ("create", "created", outcome.folders, "folder"),
        ("rename", "renamed", report.reused_counts[SyncAction.RENAME], "item"),
        *((action, label, report.reused_counts[action], "file") for action, label in REUSE_LABELS.items()),
    ]
    for verb, past_verb, count, noun in changes:
        if count:
            phrases.append(f"{verb if report.is_dry_run else past_verb} {render.count(count, noun)}")
    deleted_counts = {"file": report.deleted_files, "folder": report.deleted_folders}
    if deleted := " and ".join(render.count(count, noun) for noun, count in deleted_counts.items() if count):
        if report.is_dry_run:
            phrases.append(f"delete {deleted}")
        elif isinstance(sync, DownloadSync):
            phrases.append(f"deleted {deleted}")
        else:
            phrases.append(
                f"permanently deleted {deleted}" if sync.drive.has_purged else f"moved {deleted} to the trash"
            )
    return ", ".join(phrases)


def _summarise_unchanged(report: SyncReport) -> str:
    plan = report.plan
    phrases = [f"{render.count(plan.same, 'file')} unchanged"]
    phrases += [f"{plan.clashes:,} skipped due to conflicts"] if plan.clashes else []
    phrases += [f"{render.count(plan.extra_files, 'file')} only in the target"] if plan.extra_files else []
    phrases += [f"{plan.excluded:,} excluded"] if plan.excluded else []
    phrases += [render.count(len(report.failures), "failure")] if report.failures else []
    return ", ".join(phrases)


def _describe_failure(report: SyncReport) -> str:
    if report.is_dry_run:
        return f"The sync would be incomplete{', and nothing would be deleted' if report.has_skipped_deletions else ''}"
    return f"The sync is incomplete{', and nothing was deleted' if report.has_skipped_deletions else ''}"
