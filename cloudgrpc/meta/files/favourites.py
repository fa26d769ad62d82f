"""Mark files and folders as a person's favourites, and read the marks."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Favourite

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person, Reached


@prepared.change
def _add(account_id: str, entry_id: str) -> Any:
    return Favourite.insert(account=account_id, entry=entry_id).on_conflict_ignore()


@prepared.change
def _remove(account_id: str, entry_id: str) -> Any:
    return Favourite.delete().where(Favourite.account == account_id, Favourite.entry == entry_id)


@prepared.rows(str)
def _among(account_id: str, ids: Sequence[str]) -> Any:
    return Favourite.select(Favourite.entry).where(Favourite.account == account_id, Favourite.entry.in_(ids))


@prepared.rows(str)
def _after(account_id: str, after: str, limit: int) -> Any:
    query = Favourite.select(Favourite.entry).where(Favourite.account == account_id, Favourite.entry > after)
    return query.order_by(Favourite.entry).limit(limit)


def mark(person: Person, entry_id: str, *, is_favourite: bool) -> None:
    """Set or remove the person's mark. The permission to read is enough. Raises: Missing."""
    tree.lock([person.account_id, tree.reach(person, entry_id).owner_id])
    # The entry is looked up again, because it may have been deleted before the lock was taken.
    entry = tree.reach(person, entry_id)
    (_add if is_favourite else _remove)(person.account_id, entry.entry_id)


def among(person: Person | None, entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of those entries that the person has marked."""
    # The visitor of a link has the owner's ID, but no address, and must not see the owner's marks.
    if person is None or not person.email:
        return set()
    return set(_among(person.account_id, entry_ids))


def reachable(person: Person, after: str, limit: int) -> tuple[list[Reached], str]:
    """Return those of the next `limit` favourites that the person reaches now, in the order of their IDs.

    The second value is the `after` of the next call, or "" at the end.
    """
    ids = _after(person.account_id, after, limit=limit + 1)
    found = []
    for entry_id in ids[:limit]:
        with suppress(Missing):
            found.append(tree.reach(person, entry_id))
    return found, ids[limit - 1] if len(ids) > limit else ""
