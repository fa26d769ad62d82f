"""Keep from a member the versions that a file had lost before it was shared with them.

A file is shared from the later of two moments: when the share was given, and when the file or a folder with it was
moved below the shared entry.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import Case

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


def has_entered_since(file_id: str, moment: int) -> bool:
    """Return whether a file, or a folder with it, was moved below a shared entry since a moment."""
    way = [entry_id for entry_id, _ in tree.way_from_top(file_id)]
    return any(entered_at >= moment for _, entered_at in _entered(way))


def hide_older(file_id: str) -> None:
    """Keep from all members the versions of a file other than its newest."""
    moment = now()
    prepared.update_row(Entry.entry_id, file_id, entered_at=moment)

    # `entered_at` counts only for the shares of folders above the file.
    if _shared([file_id]):
        Share.update(versions_since_at=moment).where(Share.entry == file_id).execute()


@prepared.rows(tuple[str, int])
def _entered(ids: Sequence[str]) -> Any:
    return Entry.select(Entry.entry_id, Entry.entered_at).where(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, int])
def _given(email: str, moment: int, ids: Sequence[str]) -> Any:
    is_active = ~Share.is_suspended & (Share.until_at.is_null() | (Share.until_at > moment))
    since_at = Case(None, [(Share.versions_since_at > Share.created_at, Share.versions_since_at)], Share.created_at)
    return Share.select(Share.entry, since_at).where(Share.entry.in_(ids), Share.email == email, is_active)


@prepared.rows(str)
def _shared(ids: Sequence[str]) -> Any:
    return Share.select(Share.entry).where(Share.entry.in_(ids)).distinct()


@prepared.rows(tuple[int, int])
def _made(file_id: str) -> Any:
    return Version.select(Version.number, Version.created_at).where(Version.entry == file_id)
