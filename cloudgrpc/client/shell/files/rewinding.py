"""Preview, confirm and apply a rewind, for `rewind`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import history
from cloudgrpc.client.shell.files.confirmation import require_terminal
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.team_option import for_team
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PreconditionFailed, RewindIncomplete, WouldReveal

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

CHANGE_HEADINGS = {
    "reverted": "Revert to earlier content",
    "restored": "Restore from the trash",
    "moved": "Revert to earlier name or folder",
    "trashed": "Move to the trash",
}
SKIPPED_HEADINGS = {
    "kept": "New photos and videos (kept unless you add --trash-photos)",
    "withheld": "Skipped because a link or share would show them to new people (add --reveal to rewind them)",
    "confidential": "Skipped because the team would see something from Managers only (a manager can move it out)",
    "backup": "Skipped because undoing a backup app's changes could break its backups",
    "lost": "Can't be restored",
}


def rewind(session: Session, preview: pb.PreviewRewindResponse, *, is_dry_run: bool, is_confirmed: bool) -> None:
    """Print a preview, then run the rewind.

    Without `is_confirmed`, the user is asked first, and again if the preview has become outdated.

    Raises, after doing the rest: RewindIncomplete if something couldn't be restored, or WouldReveal if `--reveal` would
    have restored more.
    """
    while True:
        try:
            _rewind_once(session, preview, is_dry_run=is_dry_run, is_confirmed=is_confirmed)
        except PreconditionFailed:
            print("Something changed while you were deciding, so nothing has been rewound yet.")
            preview = history.refresh_rewind_preview(session, preview)
        else:
            return


def print_last_folder(preview: pb.PreviewRewindResponse) -> None:
    if preview.last_rewound_path:
        print(f"Last rewound folder: {render.printable(preview.last_rewound_path)}")


def _rewind_once(session: Session, preview: pb.PreviewRewindResponse, *, is_dry_run: bool, is_confirmed: bool) -> None:
    _print_preview(preview)

    moment = render.local_time(preview.moment)
    if not any(change.action in CHANGE_HEADINGS for change in preview.changes):
        if preview.counts.get("withheld") or preview.counts.get("confidential"):
            print(f"Every change since {moment} would be skipped.")
        else:
            print(f"There's nothing {'else ' if preview.changes else ''}to undo since {moment}.")
        if not is_dry_run:
            _check_complete(preview, failed_count=0)
        return
    if is_dry_run:
        return
    if not is_confirmed:
        require_terminal()
        if not terminal.confirm_change(f"Rewind to {moment}?"):
            return

    failed_count = history.rewind(
        session, preview, _print_progress, if_match="" if is_confirmed else preview.change_token
    )
    if failed_count:
        print(
            f"Couldn't make {render.count(failed_count, 'change')} because your storage is full, a name is already in "
            "use or a path is too long."
        )
    print(f"Rewound to {moment}. To undo this, run: {for_team('rewind --undo')}")
    _check_complete(preview, failed_count)


def _print_preview(preview: pb.PreviewRewindResponse) -> None:
    for action, heading in (CHANGE_HEADINGS | SKIPPED_HEADINGS).items():
        if preview.counts.get(action):
            _print_changes(preview, action, heading)
    for path in preview.received_paths:
        print(f"You received {render.printable(path)} after that time, so it will go back to how it arrived.")
    if preview.reaches_others:
        print("People who have access through a link or share will see some of these changes.")


def _check_complete(preview: pb.PreviewRewindResponse, failed_count: int) -> None:
    if count := preview.counts.get("lost", 0) + failed_count:
        raise RewindIncomplete(count=count)
    if count := preview.counts.get("withheld", 0):
        raise WouldReveal.with_message(
            f"Skipped {render.count(count, 'item')} that a link or share would make visible to new people."
        )


def _print_changes(preview: pb.PreviewRewindResponse, action: str, heading: str) -> None:
    count = preview.counts[action]
    amount = preview.amounts[action]
    files = f" ({render.count(amount.files, 'file')}, {format_size(amount.bytes)})" if amount.files else ""
    print(f"{heading}: {count:,}{files}")

    shown = [change for change in preview.changes if change.action == action]
    for change in shown:
        source = f"{render.printable(change.source)} -> " if change.source else ""
        print(f"  {source}{render.path_words(change.path, change.is_folder)}")
    if count > len(shown):
        print(f"  and {count - len(shown):,} more")


def _print_progress(remaining: int) -> None:
    terminal.print_hint(f"Changes remaining: {remaining:,}")
