"""Keep from a member the versions that a file had lost before it was shared with them.

A file is shared from the later of two moments: when the share was given, and when the file or a folder with it was
moved below the shared entry.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.retention import first_since
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person, Reached


def first_number(person: Person, file: Reached) -> int:
    """Return the lowest number of a version that the person may see."""
    if file.is_own:
        return 0
    ids = file.owner_ids
    moment = now()
    entered = dict(_entered(ids))
    starts = (
        max([given_at, *(entered.get(one, 0) for one in ids[ids.index(entry_id) + 1 :])])
        for entry_id, given_at in _given(person.email, moment, ids)
    )
    return first_since(_made(file.entry_id), min(starts, default=moment))


def note_move(entry_id: str, from_id: str | None, to: Reached) -> None:
    """Record that an entry goes from one folder to another. A move among the same members hides nothing more."""
    if from_id == to.entry_id:
        return
    shared = _shared(to.owner_ids)
    if not shared:
        return
    way = [one for one, _ in tree.way_from_top(from_id or "")]
    entered_at = max(at for _, at in _entered([entry_id, *way])) if set(shared) <= set(way) else now()
    prepared.update_row(Entry.entry_id, entry_id, entered_at=entered_at)


def note_reverted(file_id: str, since_at: int) -> None:
    """Hide the version that a rewind has just replaced, if the file has entered a share since that rewind began."""
    if max(at for _, at in _entered([one for one, _ in tree.way_from_top(file_id)])) >= since_at:
        prepared.update_row(Entry.entry_id, file_id, entered_at=now())


@prepared.rows(tuple[str, int])
def _entered(ids: Sequence[str]) -> Any:
    return Entry.select(Entry.entry_id, Entry.entered_at).where(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, int])
def _given(email: str, moment: int, ids: Sequence[str]) -> Any:
    is_active = ~Share.is_suspended & (Share.until_at.is_null() | (Share.until_at > moment))
    return Share.select(Share.entry, Share.created_at).where(Share.entry.in_(ids), Share.email == email, is_active)


@prepared.rows(str)
def _shared(ids: Sequence[str]) -> Any:
    return Share.select(Share.entry).where(Share.entry.in_(ids)).distinct()


@prepared.rows(tuple[int, int])
def _made(file_id: str) -> Any:
    return Version.select(Version.number, Version.created_at).where(Version.entry == file_id)
