"""Check an editor's restore: either no one gains access to anything, or the owner is notified."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model.invariants import require

if TYPE_CHECKING:
    from drive_model.history import ModelHistory


def read_notifications(history: ModelHistory, owner: str) -> bool:
    """Mark the owner's notifications of editors' restores as read, and return whether any were new.

    Call this before a restore too, because a recovery can mark an earlier notification as unread again.
    """
    notices = history.call(owner, "ListNotices").notices
    numbers = [notice.number for notice in notices if notice.kind == "restored_by_editor" and not notice.is_read]
    if numbers:
        history.call(owner, "ReadNotices", numbers=numbers)
    return bool(numbers)


def check(history: ModelHistory, owner: str, *, was_warned: bool) -> None:
    """Finish a step in which an editor restored something. `was_warned` says whether its preview had readers."""
    is_notified = read_notifications(history, owner)
    if is_notified:
        history.append_to_log(", and the owner is notified")
    require(was_warned or not is_notified, 4, "the editor wasn't warned that the restore would give access")
    history.check(is_giving=is_notified)
