"""Confirm a command that destroys or reveals something. A script can't answer, so it fails unless it has confirmed.

A permanent deletion shows how much it will destroy, and deletes only what the user was shown.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client import losses
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PreconditionFailed, UsageWrong, WouldReveal

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb


# A change token that never matches, for items that weren't counted in the prompt.
NOT_SHOWN = "not-shown"


def require_terminal() -> None:
    """Call this before asking for a confirmation that --yes would give. Raises: UsageWrong in a script."""
    if not terminal.can_ask():
        raise UsageWrong(reason="can't ask for confirmation without a terminal; add --yes")


def restore_if_confirmed[T](restore: Callable[[bool], T], *, reveal: bool) -> T | None:
    """Call `restore` with `reveal`. If the gateway wants a confirmation, ask for it, and return None without one.

    Raises: WouldReveal in a script.
    """
    try:
        return restore(reveal)
    except WouldReveal as error:
        if not terminal.can_ask():
            raise
        return restore(True) if terminal.confirm_change(f"{error} Restore it?") else None


def needs_confirmation(paths: Sequence[str]) -> bool:
    """Return whether to ask before deleting these paths. A single file doesn't need confirmation.

    Folder paths must end with a slash.
    """
    return len(paths) > 1 or any(path.endswith("/") for path in paths)


def confirm_entries(session: Session, paths: Mapping[str, str]) -> dict[str, str] | None:
    """Ask whether to delete files and folders. `paths` maps their IDs to their paths.

    Return their change tokens, keyed by ID, or None if the user declines.
    """
    counted = losses.preview_entries(session, list(paths))
    if not confirm_delete(list(paths.values()), counted):
        return None
    return dict.fromkeys(paths, NOT_SHOWN) | {loss.file_id: loss.change_token for loss in counted}


def confirm_delete(paths: Sequence[str], counted: Sequence[pb.Loss]) -> bool:
    """Ask whether to delete these paths, showing the total loss. Folder paths must end with a slash."""
    require_terminal()
    folder_count = sum(path.endswith("/") for path in paths)
    what = paths[0] if len(paths) == 1 else _format_files_and_folders(len(paths) - folder_count, folder_count)
    amounts = [format_size(sum(loss.bytes for loss in counted))]
    if folder_count:
        what += " and its contents" if folder_count == 1 else " and their contents"
        amounts.insert(0, f"{render.count(sum(loss.files for loss in counted), 'file')} in total")
    if counted:
        what += f" ({', '.join(amounts)})"
    return terminal.confirm(f"Permanently delete {what}? This can't be undone.")


def delete_if_confirmed[T](preview: Callable[[], pb.Loss], delete: Callable[[str], T], where: str) -> T | None:
    """Ask for confirmation, then call `delete` with the change token.

    Return its result, or None if the user declines. If the loss changes while the user is deciding, ask again with the
    new amounts. `where` is the text after the amounts in the prompt, such as "in the trash".
    """
    while True:
        loss = preview()
        items = render.count(loss.versions, "previous version") if loss.versions else ""
        items = items or _format_files_and_folders(loss.files, loss.folders)
        question = f"Permanently delete {items} {where} ({format_size(loss.bytes)})? This can't be undone."
        if loss.kept_items:
            kept = f"{render.count(loss.kept_items, 'item')} that backup keys deleted or replaced"
            in_trash = f"{items} {where} ({format_size(loss.bytes)}), and " if items else ""
            question = f"Permanently delete {in_trash}{kept}? This can't be undone."
        if items or loss.kept_items:
            require_terminal()
            if not terminal.confirm(question):
                return None
        with suppress(PreconditionFailed):
            return delete(loss.change_token)
        print("Something changed while you were deciding, so nothing has been deleted yet.")


def _format_files_and_folders(file_count: int, folder_count: int) -> str:
    counts = {"file": file_count, "folder": folder_count}
    return " and ".join(render.count(count, noun) for noun, count in counts.items() if count)
