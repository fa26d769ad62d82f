"""Queries used only by the sync apps, which refer to entries by number but expect paths in every response."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.link_terms import JOINS
from cloudgrpc.errors import Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import checksums, favourites, tree
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.links.models import Link
from cloudgrpc.meta.webdav import places, reading

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.webdav.reading import Resource


@dataclass(frozen=True)
class Extras:
    """The optional `Resource` fields to populate."""

    checksums: bool
    favourites: bool
    links: bool


@dataclass(frozen=True)
class Written:
    number: int
    is_own: bool


def add_extras(person: Caller, resources: Sequence[Resource], wanted: Extras) -> None:
    """Populate the requested optional fields.

    Checksums that haven't been computed yet are left empty, so that a first sync doesn't have to wait for them.
    """
    by_id = {id_of(one): one for one in resources if one.entry}
    if wanted.checksums:
        files = {one.entry.version_id: one for one in resources if isinstance(one.entry, File)}
        for version_id, text in checksums.known(list(files)).items():
            files[version_id].checksums = text
    for entry_id in favourites.among(person, list(by_id)) if wanted.favourites else ():
        by_id[entry_id].is_favourite = True
    for entry_id in _linked(person.account_id, now(), list(by_id)) if wanted.links else ():
        by_id[entry_id].has_link = True


def id_of(resource: Resource) -> str:
    """Return the entry's ID, or "" for a virtual folder."""
    entry = resource.entry
    if isinstance(entry, File):
        return entry.file_id
    return entry.folder_id if entry else ""


def written(person: Caller, entry_id: str) -> Written:
    """Describe an entry that the user has just written, even if it has since been moved."""
    number, owner_id = _number(entry_id) or (0, "")
    return Written(number, owner_id == person.account_id)


def id_by_number(person: Caller, number: int) -> str:
    """Return the ID of an entry that the user can access or has in their trash. Raises: Missing."""
    # Replace the error, because its message would reveal the ID of another user's entry.
    with suppress(Missing):
        for entry_id in _id_of(number):
            if tree.trashed_top(person, entry_id) or tree.reach(person, entry_id):
                return entry_id
    raise Missing(what=f"File {number}")


def by_ids(person: Caller, entry_ids: Sequence[str]) -> list[Resource]:
    """Return the entries that the user can access, in the given order."""
    found = []
    for entry_id in entry_ids:
        with suppress(Missing):
            found.append(reading.resource_at(person, places.place_of(person, tree.reach(person, entry_id))))
    return found


@prepared.row(tuple[int, str])
def _number(entry_id: str) -> Any:
    return Entry.select(Entry.entry_number, Entry.account).where(Entry.entry_id == entry_id)


@prepared.rows(str)
def _id_of(number: int) -> Any:
    return Entry.select(Entry.entry_id).where(Entry.entry_number == number)


@prepared.rows(str)
def _linked(account_id: str, moment: int, ids: Sequence[str]) -> Any:
    return Link.select(Link.entry).where(
        Link.entry.in_(ids),
        Link.account == account_id,
        Link.album.is_null(),
        Link.access.not_in(list(JOINS)),
        Link.until_at.is_null() | (Link.until_at > moment),
    )
