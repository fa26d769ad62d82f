"""Run the shell's `sync` command and print its result."""

from __future__ import annotations

import sys
import time
from collections import Counter
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.address import SHARED
from cloudgrpc.client.transfers.attributes import (
    supports_attributes,
)
from cloudgrpc.client.transfers.sync import (
    DownloadSync,
    SyncResult,
    UploadSync,
    describe_skipped,
    list_files_to_read,
    plan_sync,
    run_sync,
    would_empty_target,
)
from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
from cloudgrpc.core.files.sync import SyncAction, SyncItemKind
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import LocalFile, SyncClash, UsageWrong
from cloudgrpc.shell.transfers.outcomes import describe_totals, raise_failures
from cloudgrpc.shell.transfers.resume_hints import explain_how_to_resume, format_command, format_resume_hint
from cloudgrpc.terminal import render
from cloudgrpc.terminal.progress_bar import show_progress

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session
    from cloudgrpc.core.files.sync import SyncPlan, SyncStep
    from cloudgrpc.shell.transfers.options import TransferOptions

KIND_LABELS = {
    SyncItemKind.FILE: "a file",
    SyncItemKind.FOLDER: "a folder",
    SyncItemKind.OTHER: "a symlink or special file",
    SyncItemKind.EXCLUDED: "excluded",
}
REUSE_LABELS = {SyncAction.MOVE: "moved", SyncAction.COPY: "copied", SyncAction.UPDATE: "updated"}

# The prefix that marks an argument as a path in the drive.
DRIVE_PREFIX = "drive:"


@dataclass(frozen=True)
class SyncOptions:
    is_deleting: bool = False
    # Whether to only show what the sync would do.
    is_dry_run: bool = False
    # Whether to read local files even if their digests are cached.
    ignores_cached_checksums: bool = False
    # Whether to delete files in the target even if the source is empty.
    is_confirmed: bool = False
    is_json: bool = False


class SyncCommand:
    def __init__(
        self, session: Session, places: Places, options: SyncOptions, transfer_options: TransferOptions
    ) -> None:
        self._session = session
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
        try:
            self._run_and_report(sync, source, target)
        finally:
            # Save the checksum cache even after a failure, so that the next sync needn't read the same files again.
            sync.local.digests.save()

    def _run_and_report(self, sync: UploadSync | DownloadSync, source: str, target: str) -> None:
        """Compare both sides, then either print the plan (in a dry run) or apply it and print the result.

        A clash is an item of the wrong kind in the target, such as a file where a folder is needed. It is left
        unchanged and makes the sync fail at the end. `source` and `target` are the arguments as the user typed them.
        """
        plan = self._plan_sync(sync)
        if self._options.is_dry_run:
            if self._options.is_json:
                render.print_json(self._to_json((source, target), sync, plan, result=None))
            else:
                self._print_plan(sync, plan)
            return
        for step in plan.steps:
            is_skipped = step.action in {SyncAction.CLASH, SyncAction.LEAVE}
            if is_skipped:
                print(_format_step(sync, step), file=sys.stderr)
        with explain_how_to_resume(self._transfers, self._build_resume_command(source, target), is_resumable=True):
            started = time.monotonic()
            result = run_sync(sync, plan, show_progress)
        if self._options.is_json:
            render.print_json(self._to_json((source, target), sync, plan, result))
        else:
            self._print_result(sync, plan, result, time.monotonic() - started)
        skipped_deletes = any(step.action is SyncAction.DELETE for step in plan.steps) and not result.deleted_count
        message = f"The sync is incomplete{', and nothing was deleted' if skipped_deletes else ''}"
        raise_failures(result.failures, message, format_resume_hint(self._transfers))
        if plan.clashes:
            raise SyncClash(count=f"{plan.clashes:,}")

    @cached_property
    def _gateway_stores_attributes(self) -> bool:
        return supports_attributes(self._session)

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
        excludes = self._excludes.with_ignore_file(path)
        drive = DriveSide(
            self._places, _strip_drive_prefix(target if is_upload else source), excludes, is_target=is_upload
        )
        # A symlink's target is stored as an attribute, so symlinks are skipped if the gateway doesn't support those.
        local = LocalSide(path, excludes, with_links=self._gateway_stores_attributes)
        return (
            UploadSync(self._session, self._transfers, local, drive)
            if is_upload
            else DownloadSync(self._transfers, drive, local)
        )

    def _plan_sync(self, sync: UploadSync | DownloadSync) -> SyncPlan:
        """Read the local files whose digests are needed, and return the sync steps.

        Older gateways don't store times or modes, so steps that only update these are dropped. Deleting everything
        requires --yes, because an empty source may be an unmounted disk.
        """
        files_to_read = list_files_to_read(sync, is_trusting_times=not self._options.ignores_cached_checksums)
        with show_progress("Comparing", sum(item.size for item in files_to_read), len(files_to_read)) as meter:
            plan = plan_sync(sync, meter, files_to_read, is_deleting=self._options.is_deleting)
        if not self._gateway_stores_attributes:
            plan.steps = [step for step in plan.steps if step.action is not SyncAction.UPDATE]
        may_empty_target = self._options.is_confirmed or self._options.is_dry_run
        if self._options.is_deleting and would_empty_target(sync) and not may_empty_target:
            reason = (
                f"{sync.source.path} is empty, so --delete would delete everything in {sync.target.path}; add --yes to "
                "confirm"
            )
            raise UsageWrong(reason=reason)
        return plan

    def _print_plan(self, sync: UploadSync | DownloadSync, plan: SyncPlan) -> None:
        """Print what a dry run would do: one line for each step, then the totals."""
        for step in plan.steps:
            print(_format_step(sync, step))
        step_counts = Counter(step.action for step in plan.steps)
        size = sum(step.item.size for step in plan.steps if step.action is SyncAction.SEND)
        phrases = [f"{sync.verb} {render.count(step_counts[SyncAction.SEND], 'file')} ({format_size(size)})"]
        phrases += (
            [f"create {render.count(step_counts[SyncAction.MAKE], 'folder')}"] if step_counts[SyncAction.MAKE] else []
        )
        phrases += [
            f"{action} {render.count(step_counts[action], 'file')}" for action in REUSE_LABELS if step_counts[action]
        ]
        # CLEAR is also a deletion: it removes an item that is about to be replaced.
        delete_count = step_counts[SyncAction.DELETE] + step_counts[SyncAction.CLEAR]
        phrases += [f"delete {delete_count:,}"] if delete_count else []
        print(f"Would {', '.join(phrases)}; {_summarise_unchanged(plan)}")

    def _print_result(
        self, sync: UploadSync | DownloadSync, plan: SyncPlan, result: SyncResult, seconds: float
    ) -> None:
        """Print a one-line summary of a finished sync. Reused files are those that needed no transfer."""
        phrases = [f"{sync.past_verb} {describe_totals(result.outcome, seconds)}"]
        phrases += [f"created {render.count(result.outcome.folders, 'folder')}"] if result.outcome.folders else []
        phrases += [
            f"{REUSE_LABELS[action]} {render.count(count, 'file')}"
            for action, count in result.reused_counts.items()
            if count
        ]
        phrases += [f"{sync.deletion_label} {result.deleted_count:,}"] if result.deleted_count else []
        print(f"{', '.join(phrases)}; {_summarise_unchanged(plan)}")

    def _to_json(
        self, paths: Sequence[str], sync: UploadSync | DownloadSync, plan: SyncPlan, result: SyncResult | None
    ) -> object:
        """Return the plan and the result as JSON data.

        source target   the paths as the user typed them
        steps           the differences, in the order they are handled, each with:
                        action: "upload", "download", "make", "delete", "clear" (delete a conflicting item),
                        "clash" (a conflicting item that is left unchanged), "leave" (can't be transferred),
                        "move" or "copy" (within the drive), or "update" (time and mode only)
                        kind: "file" (including a preserved symlink), "folder", "other" or "excluded"
                        path: the path in the target; for "leave", the item's current path
                        size: in bytes; null unless the item is a file
                        from: the old path for "move" and "copy", otherwise null
        same            number of files that are identical on both sides
        extra           number of files and folders that exist only in the target and aren't deleted
        done            null in a dry run; otherwise the files, bytes and folders transferred, the number
                        of items deleted, moved, copied and updated, and the failure messages
        """
        return {
            "source": paths[0],
            "target": paths[1],
            "steps": [_step_to_json(sync, step) for step in plan.steps],
            "same": plan.same,
            "extra": plan.extra,
            "done": {
                "files": result.outcome.files,
                "bytes": result.outcome.size,
                "folders": result.outcome.folders,
                "deleted": result.deleted_count,
                **{label: result.reused_counts[action] for action, label in REUSE_LABELS.items()},
                "failures": [str(failure) for failure in result.failures],
            }
            if result
            else None,
        }

    def _build_resume_command(self, source: str, target: str) -> str:
        """Return the command line that resumes this sync."""
        options = ["--delete"] if self._options.is_deleting else []
        options += ["--yes"] if self._options.is_confirmed else []
        return format_command("sync", options + self._transfer_options.words(), [source, target])


def _is_drive_path(arg: str) -> bool:
    return arg.startswith((DRIVE_PREFIX, SHARED))


def _strip_drive_prefix(arg: str) -> str:
    """Strip the prefix from a drive path. The prefix on its own means the current folder."""
    return arg.removeprefix(DRIVE_PREFIX) or "."


def _require_local_path(arg: str) -> Path:
    path = Path(arg)
    if not path.exists():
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
    # The remaining actions are shown under their own names. Only a move or a copy has an origin.
    origin = f"{render.printable(sync.target.display_path(step.origin))} to " if step.origin else ""
    return f"{step.action:<10}{origin}{path}"


def _step_to_json(sync: UploadSync | DownloadSync, step: SyncStep) -> dict[str, object]:
    """Return a step as JSON data, with its path in the target, or its current path for a skipped item.

    A step only has a `reason` if its item is in the drive and can't be stored on the local disk.
    """
    action_side = sync.source if step.action is SyncAction.LEAVE else sync.target
    side = sync.drive if step.reason else action_side
    return {
        "action": sync.verb if step.action is SyncAction.SEND else step.action,
        "kind": step.item.kind,
        # A local name may contain bytes that aren't valid UTF-8, which JSON can't represent.
        "path": side.display_path(step.item).encode(errors="surrogateescape").decode(errors="replace"),
        "size": step.item.size if step.item.kind is SyncItemKind.FILE else None,
        "from": side.display_path(step.origin) if step.origin else None,
    }


def _summarise_unchanged(plan: SyncPlan) -> str:
    same = "1 file unchanged" if plan.same == 1 else f"{plan.same:,} files unchanged"
    phrases = [same]
    phrases += [f"{plan.clashes:,} skipped due to conflicts"] if plan.clashes else []
    phrases += [f"{plan.extra:,} only in the target"] if plan.extra else []
    return ", ".join(phrases)
