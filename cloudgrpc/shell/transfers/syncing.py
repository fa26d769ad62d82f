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
from cloudgrpc.client.transfers.sync import Done, Down, Up, compared, doubts, left_out_words, run_sync, would_empty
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
    is_dry: bool = False
    # Whether to read local files even if their digests are cached.
    is_checking: bool = False
    # Whether to delete files in the target even if the source is empty.
    is_confirmed: bool = False
    is_json: bool = False


class SyncCommand:
    def __init__(self, session: Session, places: Places, options: SyncOptions, common: TransferOptions) -> None:
        self._session = session
        self._places = places
        self._options = options
        self._common = common
        self._excludes = common.excludes()
        self._transfers = common.transfers(session)

    def sync(self, source: str, target: str) -> None:
        """Copy new and changed files from the `source` folder to the `target` folder.

        If a file fails, continue with the remaining files.

        Raises: a single error covering all failures, of the same type as the first; SyncClash.
        """
        direction = self._get_direction(source, target)
        try:
            self._sync(direction, source, target)
        finally:
            direction.local.digests.save()

    def _sync(self, way: Up | Down, source: str, target: str) -> None:
        """Compare both sides, then either print the plan (in a dry run) or apply it and print the result.

        A conflict is an item of the wrong kind in the target, such as a file where a folder is needed. It is left
        unchanged and makes the sync fail at the end. `source` and `target` are the arguments as the user typed them.
        """
        comparison = self._compare(way)
        if self._options.is_dry:
            if self._options.is_json:
                render.print_json(self._to_json((source, target), way, comparison, None))
            else:
                self._print_plan(way, comparison)
            return
        for step in comparison.steps:
            if step.action in {SyncAction.CLASH, SyncAction.LEAVE}:
                print(_format_step(way, step), file=sys.stderr)
        with explain_how_to_resume(self._transfers, self._build_resume_command(source, target), is_resumable=True):
            started = time.monotonic()
            done = run_sync(way, comparison, show_progress)
        if self._options.is_json:
            render.print_json(self._to_json((source, target), way, comparison, done))
        else:
            self._print_done(way, comparison, done, time.monotonic() - started)
        skipped_deletes = any(step.action is SyncAction.DELETE for step in comparison.steps) and not done.deleted
        message = f"The sync is incomplete{', and nothing was deleted' if skipped_deletes else ''}"
        raise_failures(done.failures, message, format_resume_hint(self._transfers))
        if comparison.clashes:
            raise SyncClash(count=f"{comparison.clashes:,}")

    @cached_property
    def _keeps_attributes(self) -> bool:
        return supports_attributes(self._session)

    def _get_direction(self, source: str, target: str) -> Up | Down:
        """Return the sync direction. Raises: UsageWrong unless exactly one of the paths is in the drive."""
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
        local = LocalSide(path, excludes, with_links=self._keeps_attributes)
        return Up(self._session, self._transfers, local, drive) if is_upload else Down(self._transfers, drive, local)

    def _compare(self, way: Up | Down) -> SyncPlan:
        """Read the local files whose digests are needed, and return the sync steps.

        --checksum (`is_checking`) ignores cached digests. Older gateways don't store times or modes, so steps that only
        update these are dropped. Deleting everything requires --yes, because an empty source may be an unmounted disk.
        """
        to_hash = doubts(way, is_trusting_times=not self._options.is_checking)
        with show_progress("Comparing", sum(item.size for item in to_hash), len(to_hash)) as meter:
            comparison = compared(way, meter, to_hash, is_deleting=self._options.is_deleting)
        if not self._keeps_attributes:
            comparison.steps = [step for step in comparison.steps if step.action is not SyncAction.UPDATE]
        may_empty_target = self._options.is_confirmed or self._options.is_dry
        if self._options.is_deleting and would_empty(way) and not may_empty_target:
            reason = (
                f"{way.source.path} is empty, so --delete would delete everything in {way.target.path}; add --yes to "
                "confirm"
            )
            raise UsageWrong(reason=reason)
        return comparison

    def _print_plan(self, way: Up | Down, comparison: SyncPlan) -> None:
        for step in comparison.steps:
            print(_format_step(way, step))
        count = Counter(step.action for step in comparison.steps)
        size = sum(step.item.size for step in comparison.steps if step.action is SyncAction.SEND)
        parts = [f"{way.verb} {render.count(count[SyncAction.SEND], 'file')} ({format_size(size)})"]
        parts += [f"create {render.count(count[SyncAction.MAKE], 'folder')}"] if count[SyncAction.MAKE] else []
        parts += [f"{action} {render.count(count[action], 'file')}" for action in REUSE_LABELS if count[action]]
        deleted = count[SyncAction.DELETE] + count[SyncAction.CLEAR]
        parts += [f"delete {deleted:,}"] if deleted else []
        print(f"Would {', '.join(parts)}; {_summarise_unchanged(comparison)}")

    def _print_done(self, way: Up | Down, comparison: SyncPlan, done: Done, seconds: float) -> None:
        parts = [f"{way.done} {describe_totals(done.outcome, seconds)}"]
        parts += [f"created {render.count(done.outcome.folders, 'folder')}"] if done.outcome.folders else []
        parts += [
            f"{REUSE_LABELS[action]} {render.count(count, 'file')}" for action, count in done.reused.items() if count
        ]
        parts += [f"{way.deleted} {done.deleted:,}"] if done.deleted else []
        print(f"{', '.join(parts)}; {_summarise_unchanged(comparison)}")

    def _to_json(self, words: Sequence[str], way: Up | Down, comparison: SyncPlan, done: Done | None) -> object:
        """Return the comparison and the result as JSON data.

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
            "source": words[0],
            "target": words[1],
            "steps": [_step_to_json(way, step) for step in comparison.steps],
            "same": comparison.same,
            "extra": comparison.extra,
            "done": {
                "files": done.outcome.files,
                "bytes": done.outcome.size,
                "folders": done.outcome.folders,
                "deleted": done.deleted,
                **{label: done.reused[action] for action, label in REUSE_LABELS.items()},
                "failures": [str(failure) for failure in done.failures],
            }
            if done
            else None,
        }

    def _build_resume_command(self, source: str, target: str) -> str:
        """Return the command line that resumes this sync."""
        options = ["--delete"] if self._options.is_deleting else []
        options += ["--yes"] if self._options.is_confirmed else []
        return format_command("sync", options + self._common.words(), [source, target])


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


def _format_step(way: Up | Down, step: SyncStep) -> str:
    """Return a one-line description of a sync step for the user."""
    item = step.item
    path = render.printable(way.target.display_path(item))
    if item.kind is SyncItemKind.FOLDER:
        path += "/"
    match step.action:
        case SyncAction.SEND:
            return f"{way.verb:<10}{path} ({format_size(item.size)})"
        case SyncAction.MAKE:
            return f"create    {path}"
        case SyncAction.CLASH:
            return f"conflict  {path} is {KIND_LABELS[item.kind]} in the target but not in the source; left unchanged"
        case SyncAction.LEAVE:
            return f"skip      {render.printable(left_out_words(way, step))}"
        case SyncAction.CLEAR:
            return f"delete    {path} (to be replaced)"
    origin = f"{render.printable(way.target.display_path(step.origin))} to " if step.origin else ""
    return f"{step.action:<10}{origin}{path}"


def _step_to_json(way: Up | Down, step: SyncStep) -> dict[str, object]:
    """Return a step as JSON data, with its path in the target, or its current path for a skipped item.

    A step only has a `reason` if its item is in the drive and can't be stored on the local disk.
    """
    action_side = way.source if step.action is SyncAction.LEAVE else way.target
    side = way.drive if step.reason else action_side
    return {
        "action": way.verb if step.action is SyncAction.SEND else step.action,
        "kind": step.item.kind,
        "path": side.display_path(step.item).encode(errors="surrogateescape").decode(errors="replace"),
        "size": step.item.size if step.item.kind is SyncItemKind.FILE else None,
        "from": side.display_path(step.origin) if step.origin else None,
    }


def _summarise_unchanged(comparison: SyncPlan) -> str:
    same = "1 file unchanged" if comparison.same == 1 else f"{comparison.same:,} files unchanged"
    parts = [same]
    parts += [f"{comparison.clashes:,} skipped due to conflicts"] if comparison.clashes else []
    parts += [f"{comparison.extra:,} only in the target"] if comparison.extra else []
    return ", ".join(parts)
