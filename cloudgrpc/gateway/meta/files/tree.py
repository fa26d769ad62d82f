"""Look up the file or folder that a client requests, with its path and the user's permission. All access starts here.
Each account has one drive: the tree of its files and folders. An entry is a file or folder. An entry is live if it's
neither in the trash nor permanently deleted.
Every change locks the drive first, so that nothing can happen between a check and the change that relies on it. This
guarantees that moves can't create cycles, nothing is added to a folder that's being deleted, and the quota is exact.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from peewee import CTE, JOIN, ColumnBase, Expression, Join, ModelSelect, Select, Value, fn

from cloudgrpc.core.accounts.teams import is_team_address, shorten_address
from cloudgrpc.core.files import paths
from cloudgrpc.errors import (
    AccessKeyReadOnly,
    FolderTransferRunning,
    InvalidField,
    Missing,
    NameTaken,
    OwnerOnly,
    PathTooLong,
    ReadOnlyShare,
    TeamFolderFixed,
    TooDeep,
)
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import is_postgres, locked, now, rows, start_clock
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.models import AlbumMember
from cloudgrpc.gateway.meta.sharing.models import FolderOffer, Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.core.files.folder_history import EntryPath

IDS_PER_STATEMENT = 500

# Greater than any `max_depth`. Stops the recursion if corrupt rows form a cycle.
MAX_RECURSION_DEPTH = 1000

# How long a client should wait before it retries a change to a folder whose ownership is being transferred.
TRANSFER_RETRY_S = 10


class Principal(Protocol):
    """The signed-in user, with the attributes needed to check access."""

    @property
    def account_id(self) -> str: ...
    @property
    def email(self) -> str: ...
    @property
    def root_id(self) -> str: ...
    @property
    def key(self) -> KeyScope | None: ...


def is_confined(principal: Principal) -> bool:
    """Return whether the user's access key is restricted to one folder, with no access to trash or shares."""
    return principal.key is not None and principal.key.is_confined


def is_history_disabled(principal: Principal, owner_id: str) -> bool:
    """Return whether anything the user deletes or replaces in a drive is deleted permanently.

    This is true for an access key created for backups, but only in the drive of the key's owner.
    """
    return principal.key is not None and principal.key.is_for_backups and principal.account_id == owner_id


def get_backup_folder_id(principal: Principal, owner_id: str) -> str:
    """Return the mark for what the user writes in a drive: their backup key's folder, or "" without such a key.

    For a key that covers all files, this is the root folder. A member's key leaves no mark, so that it can't put its
    changes beyond the reach of the owner's rewind.
    """
    return principal.root_id if is_history_disabled(principal, owner_id) else ""


def get_key_id(principal: Principal) -> str:
    return principal.key.key_id if principal.key else ""


def get_shell_id(principal: Principal) -> str:
    """Return the session ID if the command-line client or the Python library opened the session, or "" otherwise."""
    # Only a `Caller` and an upload can have a session.
    return getattr(principal, "shell_id", "")


def get_person(principal: Principal) -> Principal:
    """Return the manager who is acting as a team, or else the principal itself."""
    # Only a `Caller` can have one.
    return getattr(principal, "person", None) or principal


def get_device_id(principal: Principal) -> str:
    """Return the ID of the access key or shell session that a program is using, or "" for the web app."""
    return get_key_id(principal) or get_shell_id(principal)


@dataclass(frozen=True)
class DriveLimits:
    """A drive's limits: the number of folders above an entry, and the length in bytes of a path from the root."""

    max_depth: int
    max_path_bytes: int
    # The number of versions to keep per file. It's a function because the limit can change while a gateway runs.
    get_keep_versions: Callable[[], int] = lambda: 10

    @property
    def keep_versions(self) -> int:
        return self.get_keep_versions()


@dataclass(frozen=True)
class AccessibleEntry:
    """A live entry, and the user's permission for it. Times are microseconds since 1970."""

    entry_id: str
    kind: str
    name: str
    owner_id: str
    owner_email: str
    parent_id: str | None
    version_id: str | None
    created_at: int
    modified_at: int
    # "own", "write" or "read".
    permission: str
    # The share that grants the permission, or "" for the user's own entries.
    share_id: str
    # Whether this is the root folder or the shared entry itself, neither of which the user can move.
    is_top: bool
    # The path components, starting from the owner's root folder.
    owner_names: tuple[str, ...]
    # The number of leading `owner_names` that are above the shared entry, and so hidden from the user.
    hidden: int
    is_key_read_only: bool = False
    # The share's name as it appears in the user's paths.
    share_name: str = ""
    # The IDs of the entries along the owner's path, ending with this entry.
    path_ids: tuple[str, ...] = ()
    # Whether the ownership of the entry, or of a folder above it, is being transferred. See `sharing.folder_transfers`.
    is_transferring: bool = False

    @property
    def path_entries(self) -> EntryPath:
        return tuple(zip(self.path_ids, self.owner_names, strict=True))

    def path_entries_to(self, entry_id: str, name: str) -> EntryPath:
        """Return the (ID, name) pairs along the path to a child of this folder."""
        return *self.path_entries, (entry_id, name)

    @property
    def path(self) -> str:
        """The path as the user sees it, starting at their root folder or at the entry shared with them."""
        return "/" + "/".join(self.owner_names[self.hidden :])

    @property
    def owner_path(self) -> str:
        return "/" + "/".join(self.owner_names)

    @property
    def seen_path(self) -> str:
        """The path in the form the shell accepts: `path`, or "shared:OWNER/SHARE/..." in someone else's drive."""
        if self.is_own:
            return self.path
        owner = shorten_address(self.owner_email)
        return "/".join([f"shared:{owner}", self.share_name, *self.owner_names[self.hidden + 1 :]])

    @property
    def depth(self) -> int:
        """The number of folders above the entry in its owner's drive. 0 for the root folder."""
        return len(self.owner_names)

    @property
    def path_bytes(self) -> int:
        """The length in bytes of the path from the owner's root folder."""
        return sum(map(path_bytes, self.owner_names))

    @property
    def is_folder(self) -> bool:
        return self.kind == "folder"

    @property
    def is_own(self) -> bool:
        return self.permission == "own"

    @property
    def is_team_owned(self) -> bool:
        return is_team_address(self.owner_email)

    @property
    def is_fixed_team_folder(self) -> bool:
        """Whether this is a team folder or Managers only."""
        return self.depth == 1 and self.is_team_owned

    def check_writable(self) -> AccessibleEntry:
        """Check that the user can write to the entry now.

        Raises: AccessKeyReadOnly, ReadOnlyShare, FolderTransferRunning.
        """
        return self.check_write_permission().check_not_transferring()

    def check_not_transferring(self) -> AccessibleEntry:
        """Check that the entry isn't frozen by a folder ownership transfer. Raises: FolderTransferRunning."""
        if self.is_transferring:
            raise FolderTransferRunning(seconds=TRANSFER_RETRY_S)
        return self

    def check_write_permission(self) -> AccessibleEntry:
        """Check that the user has write access, even if an ownership transfer is blocking changes for now.

        Raises: AccessKeyReadOnly, ReadOnlyShare, or TeamFolderFixed for a team's root folder, which no one browses.
        """
        if self.depth == 0 and self.is_team_owned:
            raise TeamFolderFixed
        if self.is_key_read_only:
            raise AccessKeyReadOnly
        if self.permission == "read":
            raise ReadOnlyShare(name=self.name)
        return self

    def check_movable(self, field: str) -> AccessibleEntry:
        """Check that the user can move, rename or delete the entry. `field` is the request field to name in errors.

        Raises: ReadOnlyShare; InvalidField for a root folder; OwnerOnly for the shared entry itself, because only its
        contents are shared, not its parent folder; TeamFolderFixed.
        """
        if self.is_top and self.is_own:
            raise InvalidField(field=field, reason="is the root folder, which can't be moved, renamed or deleted")
        if self.check_writable().is_fixed_team_folder:
            raise TeamFolderFixed
        if self.is_top:
            raise OwnerOnly(name=self.name)
        return self

    def check_own(self) -> AccessibleEntry:
        """Check that the entry is in the user's own drive. Raises: OwnerOnly."""
        if not self.is_own:
            raise OwnerOnly(name=self.name)
        return self


@dataclass(frozen=True)
class ChildEntry:
    entry_id: str
    kind: str
    name: str
    version_id: str | None
    created_at: int
    modified_at: int


CHILD_COLUMNS = Entry.entry_id, Entry.kind, Entry.name, Entry.version_id, Entry.created_at, Entry.modified_at


@dataclass(frozen=True)
class StoredEntry:
    """An entry's row, whether it's live or deleted. It says nothing about who may access it."""

    entry_id: str
    account_id: str
    kind: str
    name: str
    parent_id: str | None
    version_id: str | None
    trashed_at: int | None
    trashed_from_id: str | None


@dataclass(slots=True)
class _AncestorRow:
    """One entry in the chain up to the root folder, with its owner and any share that gives the user access."""

    entry_id: str
    kind: str
    name: str
    parent_id: str | None
    version_id: str | None
    created_at: int
    modified_at: int
    trashed_at: int | None
    account_id: str
    email: str
    root_id: str
    closes_at: int | None
    disabled_at: int | None
    share_id: str | None
    permission: str | None
    share_name: str
    # The offer whose transfer of this entry is running.
    offer_id: str | None


def select_entries(cte: Any, *columns: Any, by: Any = Entry.entry_id) -> ModelSelect[Entry]:
    """Select `columns` from the entries whose `by` column matches an `entry_id` in the recursive CTE `cte`."""
    # CROSS JOIN makes SQLite start with the CTE. Without it, SQLite 3.54 would scan the whole entry table.
    joined = Join(cte, Entry, JOIN.CROSS)
    return Entry.select(*columns).from_(joined).where(by == cte.c.entry_id).with_cte(cte)


def _ancestors_cte(entry_id: str) -> CTE:
    """Return a recursive CTE of the entry and all its ancestors. `step` is 0 for the entry itself."""
    first = Entry.select(Entry.entry_id, Entry.parent, Value(0)).where(Entry.entry_id == entry_id)
    chain = first.cte("chain", recursive=True, columns=("entry_id", "parent_id", "step"))
    parent = Entry.alias()
    recursive_term = (
        parent.select(parent.entry_id, parent.parent, chain.c.step + 1)
        .join(chain, on=(parent.entry_id == chain.c.parent_id))
        .where(chain.c.step < MAX_RECURSION_DEPTH)
    )
    return chain.union_all(recursive_term)


@prepared.rows(_AncestorRow)
def _list_ancestors(entry_id: str, email: str, moment: int) -> ModelSelect[Entry]:
    """Return an entry followed by its ancestors, with the data needed to check access.

    Each row includes its share with `email` and its ownership transfer, if they're active at `moment`. Callers that
    need neither pass "" and 0.
    """
    chain = _ancestors_cte(entry_id)
    is_active_share = (
        (Share.entry == Entry.entry_id)
        & (Share.email == email)
        & ~Share.is_suspended
        & is_unexpired(Share.until_at, moment)
    )
    is_transferring = (FolderOffer.entry == Entry.entry_id) & (FolderOffer.running_until_at > moment)
    return (
        select_entries(
            chain,
            Entry.entry_id,
            Entry.kind,
            Entry.name,
            Entry.parent,
            Entry.version_id,
            Entry.created_at,
            Entry.modified_at,
            Entry.trashed_at,
            Account.account_id,
            Account.email,
            Account.root_id,
            Account.closes_at,
            Account.disabled_at,
            Share.share_id,
            Share.permission,
            Share.name.alias("share_name"),
            FolderOffer.offer_id,
        )
        .join(Account)
        .switch(Entry)
        .join(Share, JOIN.LEFT_OUTER, on=is_active_share)
        .join_from(Entry, FolderOffer, JOIN.LEFT_OUTER, on=is_transferring)
        .order_by(chain.c.step)
    )


@prepared.row(tuple[int | None])
def _get_top_purged_at(entry_id: str) -> ModelSelect[Entry]:
    """Return when the topmost entry in this entry's ancestor chain was permanently deleted."""
    chain = _ancestors_cte(entry_id)
    return select_entries(chain, Entry.purged_at).order_by(chain.c.step.desc()).limit(1)


@prepared.deferred
def _lock(account_id: str) -> Select:  # pragma: no cover - only PostgreSQL has row locks
    return locked(Account.select(Account.account_id).where(Account.account_id == account_id))


@prepared.exists
def _is_transferring(folder_id: str, moment: int) -> ModelSelect[FolderOffer]:
    """Check whether the folder is being transferred to a new owner at the given time."""
    query = FolderOffer.select(FolderOffer.offer_id)
    return query.where(FolderOffer.entry == folder_id, FolderOffer.running_until_at > moment)


@prepared.row(ChildEntry)
def _find_child(parent_id: str, name_key: str) -> ModelSelect[Entry]:
    # The `trashed_at` condition is redundant, because it's only set on entries without a parent. However, it makes
    # SQLite use the index on live names instead of scanning the whole folder.
    is_match = (Entry.parent == parent_id) & Entry.trashed_at.is_null()
    # SQLite would recompile the query for each name, to see whether it's one that has a partial index. Appending
    # nothing hides the name from the planner.
    is_match &= Entry.name_key == Expression(name_key, "||", "")
    return Entry.select(*CHILD_COLUMNS).where(is_match)


@prepared.rows(StoredEntry)
def list_stored(ids: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.account, Entry.kind, Entry.name, Entry.parent, Entry.version_id)
    return query.select_extend(Entry.trashed_at, Entry.trashed_from_id).where(Entry.entry_id.in_(ids))


def resolve_entry(principal: Principal, entry_id: str, what: str = "File") -> AccessibleEntry:
    """Return a live entry that the user owns or that is shared with them. The ID "" means their root folder.

    `what` is the noun used for the entry in the error message.

    Raises: Missing, including when the entry is in the trash, isn't shared with the user, or belongs to someone else's
    closed or disabled account.
    """
    chain = _list_ancestors(entry_id=replace_nul(entry_id or principal.root_id), email=principal.email, moment=now())
    if not chain:
        raise Missing(what=f"{what} {entry_id}")
    entry = chain[0]
    # Deleting an entry clears its parent, so the chain of a deleted entry never reaches the root folder.
    is_live = chain[-1].entry_id == entry.root_id
    # The chain runs from the entry upwards. `top_index` is the position of the user's root folder or the shared entry.
    # The names above that are `hidden` from the user.
    permission, share_id, top_index = _find_best_permission(principal, entry.account_id, chain)
    is_shared = entry.account_id != principal.account_id
    if not is_live or not permission or (is_shared and entry.closes_at is not None):
        raise Missing(what=f"{what} {entry_id}")
    if is_shared and entry.disabled_at is not None:
        raise Missing(what=f"{what} {entry_id}", is_unavailable=True)
    # Skip the root folder, which has no name.
    names = [row.name for row in chain[:-1]]
    # A shared entry's name is part of the user's path, but a folder-restricted key sees its folder as "/".
    visible_names = names[:top_index] if is_confined(principal) else names[: top_index + 1]
    return AccessibleEntry(
        entry_id=entry.entry_id,
        kind=entry.kind,
        name=entry.name,
        owner_id=entry.account_id,
        owner_email=entry.email,
        parent_id=entry.parent_id,
        version_id=entry.version_id,
        created_at=entry.created_at,
        modified_at=entry.modified_at,
        permission=permission,
        share_id=share_id,
        is_top=top_index == 0,
        owner_names=tuple(reversed(names)),
        hidden=len(names) - len(visible_names),
        is_key_read_only=principal.key is not None and principal.key.is_read_only,
        share_name=chain[top_index].share_name if share_id else "",
        path_ids=tuple(row.entry_id for row in reversed(chain[:-1])),
        is_transferring=any(row.offer_id for row in chain),
    )


def find_trashed_root(principal: Principal, entry_id: str) -> str | None:
    """Return the ID of the entry that was moved to the trash: either this entry or one of its ancestors.

    Return None if the entry isn't in the user's trash, or they're using a folder-restricted key, which can't see it.
    """
    # `email` and `moment` only select shares and ownership transfers, which don't matter here.
    chain = _list_ancestors(entry_id=replace_nul(entry_id), email="", moment=0)
    if not chain or chain[0].account_id != principal.account_id or is_confined(principal):
        return None
    top = chain[-1]
    return None if top.trashed_at is None else top.entry_id


def get_path_entries(entry_id: str) -> EntryPath:
    """Return the (ID, name) pairs from an entry's topmost ancestor down to it, or () if it doesn't exist."""
    return tuple((row.entry_id, row.name) for row in reversed(_list_ancestors(entry_id, email="", moment=0)))


def get_owner_path(entry_id: str) -> str:
    """Return an entry's path in its owner's drive. For a deleted entry, return the path it used to have.

    Only the owner may see this path. Components that are no longer known are omitted, but the entry's own name is
    always included.
    """
    # `email` and `moment` only select shares and ownership transfers, which don't matter here.
    chain = _list_ancestors(entry_id, email="", moment=0)
    top_id = chain[-1].entry_id
    names = [row.name for row in reversed(chain)]
    root_id = chain[0].root_id
    if top_id == root_id:
        # Skip the root folder, which has no name.
        return "/" + "/".join(names[1:])
    # The topmost entry was deleted and has no parent, so use the path that was saved when it was trashed.
    former_parent_path: str = Entry.get_by_id(top_id).trashed_path
    return "/".join([*([former_parent_path.rstrip("/")] if former_parent_path else []), *names])


def resolve_folder(principal: Principal, folder_id: str) -> AccessibleEntry:
    """Look up a folder in the same way as `resolve_entry`. Raises: Missing, including when the entry is a file."""
    entry = resolve_entry(principal, folder_id, "Folder")
    if not entry.is_folder:
        raise Missing(what=f"Folder {folder_id}")
    return entry


def resolve_file(principal: Principal, file_id: str) -> AccessibleEntry:
    """Look up a file in the same way as `resolve_entry`. Raises: Missing, including when the entry is a folder."""
    entry = resolve_entry(principal, file_id)
    if entry.is_folder:
        raise Missing(what=f"File {file_id}")
    return entry


def lock(account_ids: Iterable[str]) -> None:
    """Lock these accounts' drives until the transaction ends, always in the same order to avoid deadlocks.

    SQLite doesn't need locks, because it only allows one writer at a time.
    """
    if is_postgres() and (ordered_ids := sorted(set(account_ids))):  # pragma: no cover - needs PostgreSQL
        for account_id in ordered_ids:
            _lock(account_id)
        # This sends the lock requests, and is a separate statement that runs once they've been granted.
        start_clock()


def find_live_child(parent_id: str, name: str) -> ChildEntry | None:
    """Return the child of a live folder that has this name, or None."""
    return _find_child(parent_id, name_key=paths.name_key(name))


def resolve_own_child(folder: AccessibleEntry, name: str) -> AccessibleEntry | None:
    """Look up a child of one of the user's own folders like `resolve_entry`, without walking up the tree again.

    The child inherits the folder's access: the same leading path components are `hidden` from the user, and an
    ownership transfer of the folder includes the child. Raises: OwnerOnly for a child of someone else's folder.
    """
    child = find_live_child(folder.entry_id, name)
    if child is None:
        return None
    return AccessibleEntry(
        entry_id=child.entry_id,
        kind=child.kind,
        name=child.name,
        owner_id=folder.owner_id,
        owner_email=folder.owner_email,
        parent_id=folder.entry_id,
        version_id=child.version_id,
        created_at=child.created_at,
        modified_at=child.modified_at,
        permission=folder.check_own().permission,
        share_id="",
        is_top=False,
        owner_names=(*folder.owner_names, child.name),
        path_ids=(*folder.path_ids, child.entry_id),
        hidden=folder.hidden,
        is_key_read_only=folder.is_key_read_only,
        is_transferring=folder.is_transferring or (child.kind == "folder" and _is_transferring(child.entry_id, now())),
    )


def find_free_child_name(folder_id: str, name: str) -> str:
    """Return `name`, with a number if the folder already has an entry by that name."""

    def is_taken(candidate: str) -> bool:
        return find_live_child(folder_id, candidate) is not None

    return paths.find_free_name(name, is_taken) if is_taken(name) else name


def check_name_free(folder: AccessibleEntry, name: str) -> None:
    """Check that the name isn't already used in the folder. Raises: NameTaken."""
    if find_live_child(folder.entry_id, name):
        raise NameTaken(name=name)


def check_path_limits(
    folder: AccessibleEntry, name: str, limits: DriveLimits, subtree_height: int = 0, longest_subpath_bytes: int = 0
) -> None:
    """Check that an entry with this name in the folder wouldn't exceed the depth or path length limit.

    `subtree_height` and `longest_subpath_bytes` describe the entry's contents; see `measure_subtree`.

    Raises: TooDeep, PathTooLong.
    """
    # The number of folders above the deepest entry.
    depth = folder.depth + subtree_height
    if depth > limits.max_depth:
        raise TooDeep(name=name, depth=depth, most=limits.max_depth)
    length = folder.path_bytes + path_bytes(name) + longest_subpath_bytes
    if length > limits.max_path_bytes:
        raise PathTooLong(name=name, length=length, most=limits.max_path_bytes)


def path_bytes(name: str) -> int:
    """Return how many bytes a name adds to a path, including a slash."""
    return len(name.encode()) + 1


def subtree_cte(roots: ColumnBase) -> CTE:
    """Return a recursive CTE of the entries that match the condition `roots`, and all their descendants.

    The columns are entry_id, top_id (the entry that matched `roots`), kind and step (the depth below that entry).
    """
    first = Entry.select(Entry.entry_id, Entry.entry_id, Entry.kind, Value(0)).where(roots)
    cte = first.cte("below", recursive=True, columns=("entry_id", "top_id", "kind", "step"))
    child = Entry.alias()
    recursive_term = (
        child.select(child.entry_id, cte.c.top_id, child.kind, cte.c.step + 1)
        .join(cte, on=(child.parent == cte.c.entry_id))
        .where(cte.c.kind == "folder")
    )
    return cte.union_all(recursive_term)


def count_descendants(folder_ids: Sequence[str], limit: int) -> int:
    """Count the descendants of these folders, stopping once the count exceeds `limit`."""
    return sum(_count_descendants_per_batch(folder_ids, limit + 1))


def has_more_descendants_than(entry_ids: Sequence[str], limit: int) -> bool:
    """Return whether these entries have more than `limit` descendants, without reading many more than that."""
    return count_descendants(entry_ids, limit) > limit


@prepared.rows(int)
def _count_descendants_per_batch(ids: Sequence[str], limit: int) -> ModelSelect[Entry]:
    """Count up to `limit` descendants of these folders. Each batch of IDs produces one count."""
    descendants = subtree_cte(Entry.parent.in_(ids))
    limited = descendants.select(descendants.c.entry_id).limit(limit).cte("first_entries", columns=("entry_id",))
    return Entry.select(fn.COUNT(limited.c.entry_id)).from_(limited).with_cte(descendants, limited)


def measure_subtree(entry_id: str) -> tuple[int, int]:
    """Return the number of levels under an entry, and the length in bytes of the longest path under it."""
    folders = subfolders_cte(Entry.entry_id == entry_id)
    # Each child adds one level to its folder's depth (`step`), and its name and a slash to its folder's path.
    length = folders.c.length + text_bytes(Entry.name) + 1
    query = select_entries(folders, fn.MAX(folders.c.step + 1), fn.MAX(length), by=Entry.parent)
    ((height, longest),) = rows(query)
    return int(height or 0), int(longest or 0)


def sum_subtree_bytes(roots: ColumnBase) -> dict[str, int]:
    """Return the quota used by the file versions in each entry that matches the condition `roots`.

    The result is keyed by entry ID. Entries that contain no files may be omitted. Data replicated on several nodes is
    counted once. Extra versions, which are kept beyond the version limit, don't use quota.
    """
    return _key_by_top_id([*rows(_select_own_bytes(roots)), *rows(_select_descendant_bytes(roots))])


def sum_subtree_bytes_by_id(entry_ids: Sequence[str]) -> dict[str, int]:
    """Like `sum_subtree_bytes`, but with prepared queries."""
    return _key_by_top_id([*_list_own_bytes(entry_ids), *_list_descendant_bytes(entry_ids)])


def _key_by_top_id(totals: Iterable[tuple[str, prepared.Sum]]) -> dict[str, int]:
    return {top_id: int(total or 0) for top_id, total in totals}


def _select_own_bytes(roots: ColumnBase) -> ModelSelect[Version]:
    query = Version.select(Version.entry, fn.SUM(Version.size_bytes)).join(Entry)
    return query.where(roots & ~Version.is_extra).group_by(Version.entry)


def _select_descendant_bytes(roots: ColumnBase) -> ModelSelect[Entry]:
    folders = subfolders_cte(roots)
    return (
        select_entries(folders, folders.c.top_id, fn.SUM(Version.size_bytes), by=Entry.parent)
        .join(Version, on=(Version.entry == Entry.entry_id))
        .where((Entry.kind == "file") & ~Version.is_extra)
        .group_by(folders.c.top_id)
    )


@prepared.rows(tuple[str, prepared.Sum])
def _list_own_bytes(ids: Sequence[str]) -> ModelSelect[Version]:
    return _select_own_bytes(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, prepared.Sum])
def _list_descendant_bytes(ids: Sequence[str]) -> ModelSelect[Entry]:
    return _select_descendant_bytes(Entry.entry_id.in_(ids))


def subfolders_cte(roots: ColumnBase) -> CTE:
    """Return a recursive CTE of the folders that match the condition `roots`, and all their subfolders.

    This is faster than `subtree_cte`, because there are few folders. The columns are entry_id, top_id (the folder that
    matched `roots`), step (the depth below it) and length (the path below it in bytes, with one slash per name).
    """
    first = Entry.select(Entry.entry_id, Entry.entry_id, Value(0), Value(0)).where(roots & (Entry.kind == "folder"))
    cte = first.cte("folders", recursive=True, columns=("entry_id", "top_id", "step", "length"))
    child = Entry.alias()
    length = cte.c.length + text_bytes(child.name) + 1
    recursive_term = (
        child.select(child.entry_id, cte.c.top_id, cte.c.step + 1, length)
        .join(cte, on=(child.parent == cte.c.entry_id))
        .where(child.kind == "folder")
    )
    return cte.union_all(recursive_term)


def filter_live(query: Select, owner_id: str, root_id: str) -> Select:
    """Exclude trashed and permanently deleted entries, and their descendants, from a query on one drive.

    Deleting an entry clears its parent, so this only has to walk the deleted folders rather than the whole drive. The
    root folder has no parent either, and is also excluded.
    """
    # Concatenating turns the column into an expression, which stops the database from using an index on it.
    parent = Entry.parent.concat("")
    is_deleted = (Entry.account == owner_id) & Entry.parent.is_null() & (Entry.entry_id != root_id)
    folders = subfolders_cte(is_deleted)
    return query.where(parent.is_null(False), parent.not_in(folders.select(folders.c.entry_id))).with_cte(folders)


def text_bytes(text: Any) -> ColumnBase:
    """Return the SQL expression for a string's length in UTF-8 bytes rather than characters."""
    return fn.OCTET_LENGTH(text) if is_postgres() else fn.LENGTH(text.cast("BLOB"))


def is_ancestor_or_self(ancestor_id: str, descendant_id: str) -> bool:
    """Return whether `descendant_id` is `ancestor_id` itself or one of its descendants."""
    return any(row.entry_id == ancestor_id for row in _list_ancestors(entry_id=descendant_id, email="", moment=0))


def is_retained(entry_id: str) -> bool:
    """Return whether the entry still exists, either live or in the trash.

    Return False if the entry or one of its ancestors was permanently deleted.
    """
    # A missing entry has no row. A retained one has a row whose `purged_at` is null.
    return _get_top_purged_at(entry_id) == (None,)


def split_batches(ids: Sequence[str]) -> Iterator[list[str]]:
    """Split IDs into batches that fit into one statement on SQLite and PostgreSQL."""
    for start in range(0, len(ids), IDS_PER_STATEMENT):
        yield list(ids[start : start + IDS_PER_STATEMENT])


def replace_nul(entry_id: str) -> str:
    """Replace NUL characters in a client-supplied ID, as PostgreSQL rejects them. Stored IDs have none."""
    return entry_id.replace("\0", "?")


def _find_best_permission(principal: Principal, owner_id: str, chain: Sequence[_AncestorRow]) -> tuple[str, str, int]:
    """Return the user's best permission for an entry, the share that grants it, and the shared entry's level.

    `chain` contains the entry and its ancestors. The level is the number of steps from the entry up to the shared
    entry, or to the user's own root folder. The permission is "" if the user has no access. A link visitor has the
    owner's account ID but no email address.
    """
    no_access = "", "", 0
    if owner_id == principal.account_id:
        # For a link visitor or a folder-restricted key, the linked entry or folder is the root, and nothing outside it
        # is accessible.
        root_levels = [level for level, row in enumerate(chain) if row.entry_id == principal.root_id]
        # A visitor's root may be an album, in which case they can access the album's members.
        is_link_visitor = not principal.email
        if not root_levels and is_link_visitor:
            is_member = (AlbumMember.album == principal.root_id) & AlbumMember.entry.in_(
                [row.entry_id for row in chain]
            )
            members = rows(AlbumMember.select(AlbumMember.entry).where(is_member))
            root_levels = [level for level, row in enumerate(chain) if (row.entry_id,) in members]
        return ("own", "", root_levels[-1]) if root_levels else no_access
    shares = [(row.permission == "write", level, row.share_id) for level, row in enumerate(chain) if row.share_id]
    if not shares or is_confined(principal):
        return no_access
    # Prefer a share with write access. Break ties with the share highest in the tree, so that the user sees the longest
    # path.
    is_write, level, share_id = max(shares)
    return ("write" if is_write else "read"), share_id, level
