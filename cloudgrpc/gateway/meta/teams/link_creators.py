"""Decide who may create and manage a team's links, and suspend those that outlast their creator's access.

Managers can manage all of a team's links by acting as the team. An editor who was added by name can manage their own.
Only the share of a team's main folder counts, so someone who can merely edit a subfolder can't publish it.
"""

from __future__ import annotations

import functools
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import LinksSuspended, ManagersFolderPrivate, OwnerOnly
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired
from cloudgrpc.gateway.meta.teams import roles

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ColumnBase, ModelSelect

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


@dataclass(frozen=True)
class LinkCreator:
    """The person behind a team's link, and the share that lets them edit its target. Both are "" for other links."""

    share_id: str = ""
    email: str = ""


@dataclass(frozen=True)
class _LinkTarget:
    link_id: str
    creator_share_id: str
    team_id: str
    access: str
    entry_id: str
    parent_id: str | None
    album_id: str | None
    is_file_unchanged: bool


def find(principal: Principal, entry: AccessibleEntry, selected_ids: Sequence[str] = ()) -> LinkCreator:
    """Check that someone may create a link to an entry, and return its creator.

    For a link to the selection `selected_ids`, the entry is the root folder.

    Raises: Missing, OwnerOnly, LinksSuspended, ManagersFolderPrivate.
    """
    if not entry.is_team_owned:
        entry.check_own()
        return LinkCreator()
    targets = [tree.resolve_entry(principal, entry_id) for entry_id in selected_ids] or [entry]
    if any(map(roles.is_managers_folder, targets)):
        raise ManagersFolderPrivate
    if entry.is_own and principal.key:
        share_id = AccessKey.get_by_id(principal.key.key_id).creator_share_id
    else:
        share_id = find_editor_share_id(tree.get_person(principal).email, targets[0].path_ids)
    person = roles.find_share_holder(share_id)
    if person is None:
        raise OwnerOnly(name=entry.name)
    if person.are_links_suspended:
        raise LinksSuspended
    return LinkCreator(share_id, person.email)


def find_editor_share_id(email: str, path_ids: Sequence[str]) -> str:
    """Return the share that makes someone an editor, by name, of the main folder that a path starts with, or ""."""
    shares = _select_named_shares(path_ids[:1], email, now()) if path_ids else []
    return next((share_id for _, share_id, permission in shares if permission == "write"), "")


def is_created_by(email: str) -> ColumnBase:
    """Return the SQL condition for the teams' links that a person created with a share that they still have."""
    share_ids = Share.select(Share.share_id).where(Share.email == email)
    return Link.account.in_(roles.list_team_ids(email)) & Link.creator_share_id.in_(share_ids)


def is_orphaned(link_id: str, creator_share_id: str) -> bool:
    """Return whether a team's link gives more access than its creator now has. They may have kept the URL."""
    return bool(creator_share_id and filter_orphaned([link_id]))


def filter_orphaned(link_ids: Sequence[str]) -> set[str]:
    """Return the teams' links for which `is_orphaned` is true. One person's links in a folder share their queries."""
    find_main_folder_id = functools.cache(_find_main_folder_id)
    list_permissions = functools.cache(_list_permissions)
    get_managers_folder_id = functools.cache(_get_managers_folder_id)
    orphaned_ids = set()
    for link in _select_targets(link_ids):
        if link.access == "drop":
            continue
        managers_folder_id = get_managers_folder_id(link.team_id)
        main_folder_id = find_main_folder_id(link.parent_id) or link.entry_id
        # An album can contain anything, and only managers may add members.
        needs_manager = link.album_id or link.access.startswith("join")
        permissions = list_permissions(link.creator_share_id, managers_folder_id if needs_manager else main_folder_id)
        has_same_access = "write" in permissions or (bool(permissions) and link.access == "read")
        if not has_same_access and (not link.is_file_unchanged or main_folder_id == managers_folder_id):
            orphaned_ids.add(link.link_id)
    return orphaned_ids


def depends_on_creator(link_id: str) -> bool:
    """Return whether a team's link would be suspended if its creator left.

    A file request shows nothing. A link to a file that hasn't changed since only shows what they could already have
    copied, and a client may still need it.
    """
    return any(
        not link.is_file_unchanged or _find_main_folder_id(link.parent_id) == _get_managers_folder_id(link.team_id)
        for link in _select_targets([link_id])
        if link.access != "drop"
    )


def _list_permissions(creator_share_id: str, main_folder_id: str) -> set[str]:
    creator = roles.find_share_holder(creator_share_id)
    shares = _select_named_shares([main_folder_id], creator.email, now()) if creator else []
    return {permission for _, _, permission in shares}


def _find_main_folder_id(folder_id: str | None) -> str:
    """Return the team folder or Managers only, whichever is or contains a live folder. For the root, return ""."""
    path = tree.get_path_entries(folder_id) if folder_id else ()
    return path[1][0] if len(path) > 1 else ""


def _get_managers_folder_id(team_id: str) -> str:
    folders = roles.find_folders(team_id)
    return str(folders.managers_folder_id) if folders else ""


def find_creator(link: Link) -> Account | None:
    """Return a team link's creator if they're an editor, because the team's own notifications don't reach them."""
    person = roles.find_share_holder(link.creator_share_id) if link.creator_share_id else None
    return None if person is None or roles.find_manager(link.account.email, person.email) else person


@prepared.rows(tuple[str, str, str])
def _select_named_shares(ids: Sequence[str], email: str, moment: int) -> ModelSelect[Share]:
    query = Share.select(Share.entry, Share.share_id, Share.permission)
    query = query.where(Share.entry.in_(ids), Share.email == email, Share.link_id == "")
    return query.where(~Share.is_suspended, is_unexpired(Share.until_at, moment))


@prepared.rows(_LinkTarget)
def _select_targets(ids: Sequence[str]) -> ModelSelect[Link]:
    # An album's link points to the root folder.
    is_file_unchanged = (Entry.kind == "file") & (Entry.modified_at <= Link.created_at)
    columns = (Link.account.alias("team_id"), Link.access, Link.entry.alias("entry_id"), Link.album.alias("album_id"))
    query = Link.select(Link.link_id, Link.creator_share_id, *columns, Entry.parent.alias("parent_id"))
    return query.select_extend(is_file_unchanged.alias("is_file_unchanged")).join(Entry).where(Link.link_id.in_(ids))
