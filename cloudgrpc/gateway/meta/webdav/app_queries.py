"""Queries used only by the sync apps, which refer to entries by number but expect paths in every response."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.teams import get_team_address
from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import checksums, favourites, tree
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing.models import is_unexpired
from cloudgrpc.gateway.meta.teams import link_creators
from cloudgrpc.gateway.meta.webdav import path_lookup, read_operations

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource


@dataclass(frozen=True)
class ExtraResourceFields:
    """The optional `DavResource` fields to populate."""

    checksums: bool
    favourites: bool
    links: bool
    team_names: bool
    team_permissions: bool


@dataclass(frozen=True)
class WrittenEntry:
    number: int
    is_own: bool


def add_extras(caller: Caller, resources: Sequence[DavResource], extra_fields: ExtraResourceFields) -> None:
    """Populate the requested optional fields.

    Checksums that haven't been computed yet are left empty, so that a first sync doesn't have to wait for them.
    """
    by_id = {get_entry_id(resource): resource for resource in resources if resource.entry}
    if extra_fields.checksums:
        files = {resource.entry.version_id: resource for resource in resources if isinstance(resource.entry, File)}
        for version_id, text in checksums.get_stored(list(files)).items():
            # Keep an unreadable file's placeholders, because the stored checksums may have no MD5.
            files[version_id].checksums = files[version_id].checksums or text
    for entry_id in favourites.filter_ids(caller, list(by_id)) if extra_fields.favourites else ():
        by_id[entry_id].is_favourite = True
    for entry_id in _select_linked(caller.account_id, now(), list(by_id)) if extra_fields.links else ():
        by_id[entry_id].has_link = True
    if in_teams := [resource for resource in resources if resource.team]:
        _add_team_extras(caller, in_teams, extra_fields)


def _add_team_extras(caller: Caller, resources: Sequence[DavResource], extra_fields: ExtraResourceFields) -> None:
    if extra_fields.team_names:
        addresses = list({get_team_address(resource.team) for resource in resources})
        names = dict(rows(Account.select(Account.email, Account.full_name).where(Account.email.in_(addresses))))
        for resource in resources:
            resource.team_name = names.get(get_team_address(resource.team), "")
    # Members only see the links that they created.
    editable = {get_entry_id(resource): resource for resource in resources if resource.permission == "write"}
    if extra_fields.links and editable:
        query = _select_visible_links(list(editable), now()).where(link_creators.is_created_by(caller.email))
        for (entry_id,) in rows(query):
            editable[entry_id].has_link = True
    if extra_fields.team_permissions:
        # Everything in a share is in the same one of the team's two folders.
        by_share: dict[Names, bool] = {}
        for entry_id, resource in editable.items():
            share_path = resource.names[:3]
            if share_path not in by_share:
                by_share[share_path] = _can_link(caller, entry_id)
            resource.can_link_for_team = by_share[share_path]


def _can_link(caller: Caller, entry_id: str) -> bool:
    with suppress(Missing):
        return bool(link_creators.find_editor_share_id(caller.email, tree.resolve_entry(caller, entry_id).path_ids))
    return False


def get_entry_id(resource: DavResource) -> str:
    """Return the entry's ID, or "" for a virtual folder."""
    entry = resource.entry
    if isinstance(entry, File):
        return entry.file_id
    return entry.folder_id if entry else ""


def describe_written(caller: Caller, entry_id: str) -> WrittenEntry:
    """Describe an entry that the user has just written, even if it has since been moved."""
    number, owner_id = _select_number(entry_id) or (0, "")
    return WrittenEntry(number, owner_id == caller.account_id)


def find_id_by_number(caller: Caller, number: int) -> str:
    """Return the ID of an entry that the user can access or has in their trash. Raises: Missing."""
    # Replace the error, because its message would reveal the ID of another user's entry.
    with suppress(Missing):
        for entry_id in _select_id(number):
            if tree.find_trashed_root(caller, entry_id) or tree.resolve_entry(caller, entry_id):
                return entry_id
    raise Missing(what=f"File {number}")


def find_by_ids(caller: Caller, entry_ids: Sequence[str]) -> list[DavResource]:
    """Return the entries that the user can access, in the given order."""
    resources = []
    for entry_id in entry_ids:
        with suppress(Missing):
            resources.append(
                read_operations.get_resource(
                    caller, path_lookup.locate_entry(caller, tree.resolve_entry(caller, entry_id))
                )
            )
    return resources


@prepared.row(tuple[int, str])
def _select_number(entry_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_number, Entry.account).where(Entry.entry_id == entry_id)


@prepared.rows(str)
def _select_id(number: int) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_number == number)


@prepared.rows(str)
def _select_linked(account_id: str, moment: int, ids: Sequence[str]) -> ModelSelect[Link]:
    return _select_visible_links(ids, moment).where(Link.account == account_id)


def _select_visible_links(ids: Sequence[str], moment: int) -> ModelSelect[Link]:
    return Link.select(Link.entry).where(
        Link.entry.in_(ids),
        Link.album.is_null(),
        ~Link.is_suspended,
        Link.access.not_in(list(INVITATION_PERMISSIONS)),
        is_unexpired(Link.until_at, moment),
    )
