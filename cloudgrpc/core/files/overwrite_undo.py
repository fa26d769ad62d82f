"""Decide which version a file returns to when its owner undoes what backup keys have replaced."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence


@dataclass(frozen=True)
class PastVersion:
    """The version that a file had until a change, which may have left the version as it was."""

    version_id: str
    ended_at: int
    # Whether a backup key made the change, and the version isn't empty.
    is_overwritten: bool


def choose_version_at_start(history: Sequence[PastVersion], current_id: str) -> str | None:
    """Return the version that a file had at the start of its history, or None if there's nothing to undo.

    A file that has been restored and then saved again stays as it is, so that a repeat can't undo that work.
    """
    overwrites = _list_overwrites(history, current_id)
    if not overwrites:
        return None
    version_id = history[0].version_id
    earlier_ids = {past.version_id for past in history[: overwrites[-1] + 1]}
    later_ids = {past.version_id for past in history[overwrites[-1] + 1 :]}
    is_saved_since_restore = version_id in later_ids and current_id not in earlier_ids
    return None if version_id == current_id or is_saved_since_restore else version_id


def choose_first_overwritten(history: Sequence[PastVersion], current_id: str, expired_until: int) -> str | None:
    """Return the first version overwritten after `expired_until`, or None if there's nothing to undo.

    This is for a file that had no known version at the requested time. Its first version may only be a draft.
    """
    overwrites = _list_overwrites(history, current_id)
    if not overwrites:
        return None
    later_ids = {current_id, *(past.version_id for past in history[overwrites[-1] + 1 :])}
    overwritten = [history[index] for index in overwrites]
    if any(past.version_id in later_ids for past in overwritten):
        return None
    return next((past.version_id for past in overwritten if past.ended_at > expired_until), None)


def _list_overwrites(history: Sequence[PastVersion], current_id: str) -> list[int]:
    """Return the positions of the overwrites, except repeated uploads, which leave the version in place."""
    next_ids = [*(past.version_id for past in history[1:]), current_id]
    return [index for index, past in enumerate(history) if past.is_overwritten and past.version_id != next_ids[index]]
