"""Find what a path of WebDAV names.

What others share appears as shared/OWNER/NAME. The first two of these folders are virtual: no entry belongs to them.
An own entry that later got the name of the first one appears as "shared (own)".
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import free_name, name_key
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.core.webdav.locks import lock_path
from cloudgrpc.errors import DavRefused, Missing, ParentMissing, ShareEnded
from cloudgrpc.meta.db import is_postgres, now
from cloudgrpc.meta.files import stamps, tree
from cloudgrpc.meta.sharing import ended_shares, share_names
from cloudgrpc.meta.sharing.share_names import SHARED
from cloudgrpc.meta.webdav import shared_files

if TYPE_CHECKING:
    from cloudgrpc.core.webdav.conditions import Conditions, Names
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.files.stamps import Received
    from cloudgrpc.meta.files.tree import Reached
    from cloudgrpc.meta.sharing.ended_shares import Ended

VIRTUAL = "it's part of the list of items shared with you"


@dataclass(frozen=True)
class DavRequest:
    """Who asks for which path, and under which conditions."""

    person: Caller
    names: Names
    conditions: Conditions = NO_CONDITIONS
    # The addresses in the reply begin with this prefix.
    root: str = ""
    # The client is a sync app, which deletes from its disk whatever a list lacks.
    is_by_app: bool = False
    # An upload creates the missing folders of its path.
    makes_parents: bool = False
    # The reply has the apps' properties and headers. Nothing else depends on the prefix.
    has_app_prefix: bool = False
    is_by_android: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether a few rows answer it. Conditions may name many paths, and a person may have any number of shares."""
        return self.conditions is NO_CONDITIONS and not (self.names and self.names[0].startswith(SHARED))


@dataclass(frozen=True)
class Members:
    """The shares in or below a virtual folder. Only apps see the ended ones."""

    live: list[Received]
    ended: list[Ended]

    def __bool__(self) -> bool:
        return bool(self.live or self.ended)

    def by_owner(self) -> dict[str, Members]:
        found = {
            owner: Members([], [])
            for owner in sorted({one.owner for one in self.live} | {one.owner for one in self.ended})
        }
        for share in self.live:
            found[share.owner].live.append(share)
        for ended in self.ended:
            found[ended.owner].ended.append(ended)
        return found


@dataclass(frozen=True)
class Place:
    """A path with what is there."""

    names: Names
    entry: Reached | None = None
    # If there is no entry, this is the folder in which one could be created.
    folder: Reached | None = None
    # Only a virtual folder has members here.
    members: Members | None = None
    is_in_virtual: bool = False
    # The next two are explained in `shared_files`.
    # For an editor's temporary file in shared/OWNER, these are the IDs of the files beside it.
    documents: tuple[str, ...] = ()
    # The entry exists, but looks absent.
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
    def is_lone_share(self) -> bool:
        """Return whether it is a file that is shared without its folder."""
        return self.entry is not None and self.entry.is_top and not self.entry.is_folder

    @property
    def lacks_folder(self) -> bool:
        """Return whether it is an editor's file in shared/OWNER, and the folder for those does not exist yet."""
        return bool(self.documents) and self.is_in_virtual

    @property
    def is_respelled(self) -> bool:
        """Return whether the path has the entry's name with its accents in another encoding."""
        stored = self.entry.name if self.entry else self.name
        return stored != self.name and name_key(stored) == name_key(self.name)

    @property
    def is_unused_name(self) -> bool:
        """Return whether it is the name reserved for the folder with all shares, which is not listed."""
        return len(self.names) == 1 and self.is_in_virtual and not self.exists

    @property
    def lacks_parent(self) -> bool:
        return not (self.entry or self.folder or self.exists or self.is_in_virtual)

    @property
    def drive_id(self) -> str:
        """Return the account in whose drive the path is, or "" if it is in none."""
        nearest = self.entry or self.folder
        return nearest.owner_id if nearest else ""

    @property
    def lock_path(self) -> str:
        if self.entry:
            return lock_path(self.entry.owner_names)
        return lock_path((*self.folder.owner_names, self.name)) if self.folder else ""

    def existing(self) -> Reached:
        """Return the entry. Raises: Missing, DavRefused for a virtual folder."""
        if self.members is not None:
            raise DavRefused(path=self.path, reason=VIRTUAL)
        if self.entry is None or self.is_hidden:
            raise Missing(what=self.path)
        return self.entry

    def writable(self) -> Reached:
        """Return the entry, or else its future folder. Raises: ParentMissing, ReadOnlyShare, DavRefused."""
        if nearest := self.entry or self.folder:
            return nearest.check_writable()
        if self.exists or self.is_in_virtual:
            raise DavRefused(path=self.path, reason=VIRTUAL)
        raise ParentMissing(path=self.path)


def locate(person: Caller, names: Names, *, is_by_app: bool = False) -> Place:
    """Return what is at a path. Raises: Missing if the person's root folder is gone, ShareEnded for an app.

    `virtual` is the name of the folder with all shares. An own entry of that name is reached by its alias. With
    `is_by_app`, ended shares still appear, so that a sync app does not delete its copy of them.
    """
    virtual = shared_name(person) if names and names[0].startswith(SHARED) else None
    if virtual:
        if names[0] == virtual:
            return _among_shares(person, names, shares(person, is_by_app=is_by_app))
        hidden = tree.live_child(person.root_id, virtual) if names[0] == own_alias(person, virtual) else None
        if hidden:
            return _walk(person, names, hidden.entry_id, names[1:])
    return _in_own_folder(person, names)


def place_of(person: Caller, entry: Reached) -> Place:
    """Return the place at which the person sees an entry."""
    names = entry.owner_names[entry.hidden :]
    virtual = shared_name(person)
    if not entry.is_own:
        names = (virtual, share_names.owner_folder(entry.owner_email), entry.share_name, *names[1:])
    elif names and names[0] == virtual:
        names = (own_alias(person, virtual), *names[1:])
    return Place(names, entry)


def _in_own_folder(person: Caller, names: Names) -> Place:
    folder = _own_place(person, names[:-1])
    if not names:
        return folder
    if folder.entry is None or not folder.entry.is_folder:
        return Place(names)
    entry = tree.own_child(folder.entry, names[-1])
    return Place(names, entry) if entry else Place(names, folder=folder.entry)


def locate_to_change(person: Caller, *paths: Names, is_by_app: bool = False) -> list[Place]:
    """Lock the drives that contain these paths, and return what is there now."""
    if is_postgres():
        found = [locate(person, names) for names in paths]
        tree.lock({person.account_id if place.documents else place.drive_id for place in found})
    return [locate(person, names, is_by_app=is_by_app) for names in paths]


def shared_name(person: Caller) -> str:
    """Return the name of the folder with all shares, or "" if there is none. It stays reserved after the last share."""
    return "" if tree.is_confined(person) else share_names.folder_name(person.email)


def own_alias(person: Caller, virtual: str) -> str:
    """Return the name under which the person's own entry appears if it is called like the folder with all shares."""
    alias = f"{virtual} (own)"

    def is_taken(name: str) -> bool:
        return tree.live_child(person.root_id, name) is not None

    return free_name(alias, is_taken) if is_taken(alias) else alias


def shares(person: Caller, *, is_by_app: bool) -> Members:
    """Return what the folder with all shares lists."""
    live = stamps.received(person)
    return Members(live, ended_shares.of(person, live) if is_by_app else [])


def _among_shares(person: Caller, names: Names, found: Members) -> Place:
    """Return what is at a path that begins with the folder of all shares: shared, shared/OWNER or shared/OWNER/NAME/….

    `found` are the person's shares. A NAME that is no share may be an editor's temporary file beside a document that is
    shared without its folder. Such a file lies in the person's own drive, see `shared_files`.

    Raises: ShareEnded.
    """
    if len(names) == 1:
        return Place(names, members=found or None, is_in_virtual=True)
    owner = name_key(names[1])
    # A waiting share is listed nowhere above its owner's folder, but opens by its path.
    theirs = found.by_owner().get(owner) or Members(
        stamps.waiting_from(person.email, tree.without_nul(owner), now()), []
    )
    if len(names) == 2:
        return Place(names, members=theirs or None, is_in_virtual=True)
    if any(one.name == name_key(names[2]) for one in theirs.ended):
        raise ShareEnded(name=names[2])
    named = {one.share_name: one.entry_id for one in theirs.live}
    if top_id := named.get(name_key(names[2])):
        place = _walk(person, names, top_id, names[3:])
        return replace(place, is_hidden=place.is_lone_share and shared_files.is_hidden(person, top_id))
    documents = shared_files.editable(person, named.values())
    if not documents or not shared_files.is_for_saving(names[2], named, documents):
        return Place(names, is_in_virtual=True)
    folder_id = shared_files.folder_id(person, names[1])
    place = _walk(person, names, folder_id, names[2:]) if folder_id else Place(names, is_in_virtual=True)
    return replace(place, documents=documents)


def _own_place(person: Caller, names: Names) -> Place:
    return _walk(person, names, person.root_id, names)


def _walk(person: Caller, names: Names, entry_id: str, steps: Names) -> Place:
    """Follow the names `steps` down from an entry, and return the result as the place with the full path `names`.

    If only the last name is missing, the place has the folder in which it could be created.
    """
    for number, name in enumerate(steps, 1):
        child = tree.live_child(entry_id, name)
        if child is None:
            parent = tree.reach(person, entry_id, "Folder")
            return Place(names, folder=parent if parent.is_folder and number == len(steps) else None)
        entry_id = child.entry_id
    return Place(names, tree.reach(person, entry_id))
