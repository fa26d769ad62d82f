"""Resolve WebDAV paths.

Items shared by other users appear as shared/OWNER/NAME. The first two folders in that path are virtual: they have no
entry. If one of the user's own entries later gets the same name as the first folder, it appears as "shared (own)".
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import find_free_name, name_key
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.core.webdav.locks import lock_path
from cloudgrpc.errors import DavRefused, Missing, ParentMissing, ShareEnded
from cloudgrpc.gateway.meta.db import is_postgres, now
from cloudgrpc.gateway.meta.files import change_tokens, tree
from cloudgrpc.gateway.meta.sharing import share_names, share_tombstones
from cloudgrpc.gateway.meta.sharing.share_names import DEFAULT_FOLDER_NAME
from cloudgrpc.gateway.meta.webdav import shared_files

if TYPE_CHECKING:
    from cloudgrpc.core.webdav.conditions import DavRequestConditions, Names
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.change_tokens import ReceivedShareState
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry
    from cloudgrpc.gateway.meta.sharing.share_tombstones import ShareTombstone

VIRTUAL_FOLDER_REASON = "it's part of the list of items shared with you"


@dataclass(frozen=True)
class DavRequest:
    """The caller, path and conditions of a WebDAV request."""

    caller: Caller
    names: Names
    conditions: DavRequestConditions = NO_CONDITIONS
    # The prefix for URLs in the response.
    root: str = ""
    # Whether the client is a sync app, which deletes local files that are missing from a listing.
    is_by_app: bool = False
    # Whether an upload creates any missing parent folders.
    makes_parents: bool = False
    # Whether the URL has the sync apps' prefix. This only adds their properties and headers to the response.
    has_app_prefix: bool = False
    is_by_android: bool = False
    is_by_rclone: bool = False

    @property
    def is_cheap(self) -> bool:
        """Return whether the request needs only a few database rows.

        Conditions can refer to many paths, and a user can have any number of shares.
        """
        return self.conditions is NO_CONDITIONS and not (self.names and self.names[0].startswith(DEFAULT_FOLDER_NAME))


@dataclass(frozen=True)
class VirtualFolderShares:
    """The shares in or below a virtual folder. Only sync apps see shares that have ended."""

    live: list[ReceivedShareState]
    ended: list[ShareTombstone]

    def __bool__(self) -> bool:
        return bool(self.live or self.ended)

    def group_by_owner(self) -> dict[str, VirtualFolderShares]:
        grouped = {
            owner: VirtualFolderShares([], [])
            for owner in sorted({item.owner for item in self.live} | {item.owner for item in self.ended})
        }
        for share in self.live:
            grouped[share.owner].live.append(share)
        for tombstone in self.ended:
            grouped[tombstone.owner].ended.append(tombstone)
        return grouped


@dataclass(frozen=True)
class ResolvedDavPath:
    """A path and whatever it resolves to."""

    names: Names
    entry: AccessibleEntry | None = None
    # If there is no entry, the folder in which it could be created.
    folder: AccessibleEntry | None = None
    # Set only for virtual folders.
    members: VirtualFolderShares | None = None
    is_in_virtual: bool = False
    # See `shared_files` for an explanation of the next two fields.
    #
    # For an editor's temporary file in shared/OWNER, the IDs of the files next to it.
    documents: tuple[str, ...] = ()
    # Whether the entry exists but is reported as missing.
    is_hidden: bool = False

    @property
    def path(self) -> str:
        return "/" + "/".join(self.names)

    @property
    def name(self) -> str:
        return self.names[-1] if self.names else ""

    @property
    def exists(self) -> bool:
        return (self.entry is not None and not self.is_hidden) or self.members is not None

    @property
    def is_single_file_share(self) -> bool:
        """Return whether this is a file shared on its own, without its folder."""
        return self.entry is not None and self.entry.is_top and not self.entry.is_folder

    @property
    def needs_temp_folder(self) -> bool:
        """Return whether this is an editor's temporary file in shared/OWNER whose folder doesn't exist yet."""
        return bool(self.documents) and self.is_in_virtual

    @property
    def has_different_encoding(self) -> bool:
        """Return whether the path encodes accents differently from the entry's stored name."""
        stored = self.entry.name if self.entry else self.name
        return stored != self.name and name_key(stored) == name_key(self.name)

    @property
    def is_reserved_name(self) -> bool:
        """Return whether this is the name reserved for the virtual shares folder, while that folder is unlisted."""
        return len(self.names) == 1 and self.is_in_virtual and not self.exists

    @property
    def is_parent_missing(self) -> bool:
        return not (self.entry or self.folder or self.exists or self.is_in_virtual)

    @property
    def drive_id(self) -> str:
        """Return the ID of the account whose drive contains the path, or "" if there is none."""
        nearest = self.entry or self.folder
        return nearest.owner_id if nearest else ""

    @property
    def lock_path(self) -> str:
        if self.entry:
            return lock_path(self.entry.owner_names)
        return lock_path((*self.folder.owner_names, self.name)) if self.folder else ""

    def require_existing(self) -> AccessibleEntry:
        """Return the entry. Raises: Missing, DavRefused for a virtual folder."""
        if self.members is not None:
            raise DavRefused(path=self.path, reason=VIRTUAL_FOLDER_REASON)
        if self.entry is None or self.is_hidden:
            raise Missing(what=self.path)
        return self.entry

    def require_writable(self) -> AccessibleEntry:
        """Return the entry or, if it doesn't exist yet, its parent folder.

        Raises: ParentMissing, ReadOnlyShare, DavRefused.
        """
        if nearest := self.entry or self.folder:
            return nearest.check_writable()
        if self.exists or self.is_in_virtual:
            raise DavRefused(path=self.path, reason=VIRTUAL_FOLDER_REASON)
        raise ParentMissing(path=self.path)


def locate(caller: Caller, names: Names, *, is_by_app: bool = False) -> ResolvedDavPath:
    """Resolve a path.

    `virtual` is the name of the virtual shares folder. If the user has their own entry with that name, it's accessed
    through its alias. With `is_by_app`, ended shares still appear, so that a sync app doesn't delete its local copy of
    them.

    Raises: Missing if the user's root folder is gone, ShareEnded for a sync app.
    """
    virtual = get_shares_folder_name(caller) if names and names[0].startswith(DEFAULT_FOLDER_NAME) else None
    if virtual:
        if names[0] == virtual:
            return _locate_shared_path(caller, names, list_shares(caller, is_by_app=is_by_app))
        hidden = tree.find_live_child(caller.root_id, virtual) if names[0] == get_own_alias(caller, virtual) else None
        if hidden:
            return _walk(caller, names, hidden.entry_id, names[1:])
    return _locate_own_path(caller, names)


def locate_entry(caller: Caller, entry: AccessibleEntry) -> ResolvedDavPath:
    """Return the path at which the user sees an entry."""
    names = entry.owner_names[entry.hidden :]
    virtual = get_shares_folder_name(caller)
    if not entry.is_own:
        names = (virtual, share_names.owner_folder_name(entry.owner_email), entry.share_name, *names[1:])
    elif names and names[0] == virtual:
        names = (get_own_alias(caller, virtual), *names[1:])
    return ResolvedDavPath(names, entry)


def _locate_own_path(caller: Caller, names: Names) -> ResolvedDavPath:
    folder = _walk_from_root(caller, names[:-1])
    if not names:
        return folder
    if folder.entry is None or not folder.entry.is_folder:
        return ResolvedDavPath(names)
    entry = tree.resolve_own_child(folder.entry, names[-1])
    return ResolvedDavPath(names, entry) if entry else ResolvedDavPath(names, folder=folder.entry)


def locate_for_update(caller: Caller, *paths: Names, is_by_app: bool = False) -> list[ResolvedDavPath]:
    """Lock the drives that contain these paths, then resolve the paths."""
    if is_postgres():
        resolved = [locate(caller, names) for names in paths]
        tree.lock({caller.account_id if resolved.documents else resolved.drive_id for resolved in resolved})
    return [locate(caller, names, is_by_app=is_by_app) for names in paths]


def get_shares_folder_name(caller: Caller) -> str:
    """Return the name of the virtual shares folder, or "" if there is none.

    The name stays reserved after the last share has ended.
    """
    return "" if tree.is_confined(caller) else share_names.get_folder_name(caller.email)


def get_own_alias(caller: Caller, virtual: str) -> str:
    """Return the alias for the user's own entry that has the same name as the virtual shares folder."""
    alias = f"{virtual} (own)"

    def is_taken(name: str) -> bool:
        return tree.find_live_child(caller.root_id, name) is not None

    return find_free_name(alias, is_taken) if is_taken(alias) else alias


def list_shares(caller: Caller, *, is_by_app: bool) -> VirtualFolderShares:
    """Return the contents of the virtual shares folder."""
    live = change_tokens.list_received_shares(caller)
    return VirtualFolderShares(live, share_tombstones.list_for(caller, live) if is_by_app else [])


def find_tombstones(caller: Caller, names: Names) -> list[ShareTombstone]:
    """Return the ended share at a path, or the ended shares in a virtual folder that contains nothing else."""
    if not names or not names[0].startswith(DEFAULT_FOLDER_NAME) or names[0] != get_shares_folder_name(caller):
        return []
    prefix = [name_key(name) for name in names[1:]]
    shares = list_shares(caller, is_by_app=True)
    if any([share.owner, share.share_name][: len(prefix)] == prefix for share in shares.live):
        return []
    return [share for share in shares.ended if [share.owner, share.name][: len(prefix)] == prefix]


def _locate_shared_path(caller: Caller, names: Names, all_shares: VirtualFolderShares) -> ResolvedDavPath:
    """Resolve a path in the virtual shares folder: shared, shared/OWNER or shared/OWNER/NAME/...

    `all_shares` contains the user's shares. A NAME that isn't a share may be an editor's temporary file next to a
    document that was shared without its folder. Those files are stored in the user's own drive (see `shared_files`).

    Raises: ShareEnded.
    """
    if len(names) == 1:
        return ResolvedDavPath(names, members=all_shares or None, is_in_virtual=True)
    owner = name_key(names[1])
    # A pending share isn't listed anywhere above its owner's folder, but can still be opened by path.
    owner_shares = all_shares.group_by_owner().get(owner) or VirtualFolderShares(
        change_tokens.list_pending_shares(caller.email, tree.replace_nul(owner), now()), []
    )
    if len(names) == 2:
        return ResolvedDavPath(names, members=owner_shares or None, is_in_virtual=True)
    if any(share.name == name_key(names[2]) for share in owner_shares.ended):
        raise ShareEnded(name=names[2])
    ids_by_name = {share.share_name: share.entry_id for share in owner_shares.live}
    if top_id := ids_by_name.get(name_key(names[2])):
        resolved = _walk(caller, names, top_id, names[3:])
        return replace(resolved, is_hidden=resolved.is_single_file_share and shared_files.is_hidden(caller, top_id))
    documents = shared_files.filter_editable(caller, ids_by_name.values())
    if not documents or not shared_files.is_editor_temp_name(names[2], ids_by_name, documents):
        return ResolvedDavPath(names, is_in_virtual=True)
    folder_id = shared_files.find_temp_folder_id(caller, names[1])
    resolved = _walk(caller, names, folder_id, names[2:]) if folder_id else ResolvedDavPath(names, is_in_virtual=True)
    return replace(resolved, documents=documents)


def _walk_from_root(caller: Caller, names: Names) -> ResolvedDavPath:
    return _walk(caller, names, caller.root_id, names)


def _walk(caller: Caller, names: Names, entry_id: str, steps: Names) -> ResolvedDavPath:
    """Follow the segments in `steps` down from an entry, and return a `ResolvedDavPath` with the full path `names`.

    If only the last segment is missing, the result includes the folder in which it could be created.
    """
    for number, name in enumerate(steps, 1):
        child = tree.find_live_child(entry_id, name)
        if child is None:
            parent = tree.resolve_entry(caller, entry_id, "Folder")
            return ResolvedDavPath(names, folder=parent if parent.is_folder and number == len(steps) else None)
        entry_id = child.entry_id
    return ResolvedDavPath(names, tree.resolve_entry(caller, entry_id))
