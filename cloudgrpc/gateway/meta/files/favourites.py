"""Add, remove and list a person's favourite files and folders."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import actors, tree
from cloudgrpc.gateway.meta.files.models import Favourite

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import ModelDelete, ModelInsert, ModelSelect

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


@prepared.change
def _add(account_id: str, entry_id: str) -> ModelInsert:
    return Favourite.insert(account=account_id, entry=entry_id).on_conflict_ignore()


@prepared.change
def _remove(account_id: str, entry_id: str) -> ModelDelete:
    return Favourite.delete().where(Favourite.account == account_id, Favourite.entry == entry_id)


@prepared.rows(str)
def _select_favourites(account_id: str, ids: Sequence[str]) -> ModelSelect[Favourite]:
    return Favourite.select(Favourite.entry).where(Favourite.account == account_id, Favourite.entry.in_(ids))


@prepared.rows(str)
def _select_page(account_id: str, after: str, limit: int) -> ModelSelect[Favourite]:
    query = Favourite.select(Favourite.entry).where(Favourite.account == account_id, Favourite.entry > after)
    return query.order_by(Favourite.entry).limit(limit)


@prepared.rows(tuple[str, str])
def _select_marks(ids: Sequence[str]) -> ModelSelect[Favourite]:
    return Favourite.select(Favourite.account, Favourite.entry).where(Favourite.entry.in_(ids))


def mark(principal: Principal, entry_id: str, *, is_favourite: bool) -> None:
    """Add an entry to the person's favourites, or remove it. View permission is enough. Raises: Missing."""
    tree.lock([principal.account_id, tree.resolve_entry(principal, entry_id).owner_id])
    # Look up the entry again, because it may have been deleted before the lock was acquired.
    entry = tree.resolve_entry(principal, entry_id)
    (_add if is_favourite else _remove)(principal.account_id, entry.entry_id)


def follow_move(copy_ids: Mapping[str, str], destination_id: str) -> None:
    """Give each copy its original's place in the favourites of everyone who can access `destination_id`.

    `copy_ids` maps the originals' IDs to their copies' IDs. `destination_id` is the copy, or a folder above the copies.
    """
    marks = _select_marks(list(copy_ids))
    account_ids = {account_id for account_id, _ in marks}
    readers = {account_id for account_id in account_ids if actors.find_entry(account_id, destination_id)}
    for account_id, entry_id in marks:
        if account_id in readers:
            _add(account_id, copy_ids[entry_id])


def follow_transfer(copy_ids: Mapping[str, str]) -> None:
    """Give each copy its original's place in everyone's favourites, because the members come along too."""
    for account_id, entry_id in _select_marks(list(copy_ids)):
        _add(account_id, copy_ids[entry_id])


def filter_ids(principal: Principal | None, entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the given entries that are among the person's favourites."""
    # A link visitor has the owner's account ID but no email address, and must not see the owner's favourites.
    if principal is None or not principal.email:
        return set()
    return set(_select_favourites(principal.account_id, entry_ids))


def list_accessible(principal: Principal, after: str, limit: int) -> tuple[list[AccessibleEntry], str]:
    """Read the next `limit` favourites in ID order, and return those that the person can currently access.

    The second value is the `after` for the next call, or "" on the last page.
    """
    ids = _select_page(principal.account_id, after, limit=limit + 1)
    entries = []
    for entry_id in ids[:limit]:
        with suppress(Missing):
            entries.append(tree.resolve_entry(principal, entry_id))
    return entries, ids[limit - 1] if len(ids) > limit else ""
