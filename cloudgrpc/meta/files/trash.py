"""List the trash, and restore or permanently delete its entries."""

from __future__ import annotations

import functools
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, Value, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.folder_history import Change
from cloudgrpc.core.paging import how_many_fit
from cloudgrpc.errors import (
    AccessKeyConfined,
    CloudError,
    Missing,
    NameTaken,
    NotInTrash,
    OtherDrive,
    OwnerOnly,
    PathTooLong,
    PlaceGone,
    PlacePublished,
    TooDeep,
)
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import (
    audiences,
    changes,
    displaced,
    entry_updates,
    large_deletions,
    mass_changes,
    preconditions,
    stamps,
    tree,
)
from cloudgrpc.meta.files.entry_updates import RestoreEntry
from cloudgrpc.meta.files.models import DisplacedEntry, Entry, Version
from cloudgrpc.meta.prepared import records
from cloudgrpc.meta.sharing import shared_trash

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.meta.files.entry_updates import Update
    from cloudgrpc.meta.files.tree import Limits, Person, Reached
    from cloudgrpc.meta.sharing.shared_trash import Origin


@dataclass(frozen=True)
class Trashed:
    """An entry in the trash, which may be a folder with contents. Times are microseconds since 1970."""

    entry_id: str
    name: str
    is_folder: bool
    # The entry's path before it was deleted.
    path: str
    trashed_at: int
    # The size of a file's newest version, or 0 for a folder.
    size_bytes: int
    # See `Entry.entry_number`.
    number: int
    mime_type: str
    # The total size of the files under a folder.
    total_bytes: int
    change_token: str
    # Set if the entry is in someone else's trash. In that case, `path` has the format of `Reached.seen_path`.
    owner_email: str = ""


@dataclass(frozen=True)
class _Row:
    entry_id: str
    name: str
    kind: str
    folder_path: str
    deleted_at: int
    size_bytes: int | None
    mime_type: str | None
    entry_number: int
    total_bytes: int
    account_id: str
    trashed_from_id: str | None
    stamp: int


@dataclass(frozen=True)
class RestoreTarget:
    """The folder to restore an entry into, and the name to give it."""

    # None means the folder the entry was deleted from, and "" means the root folder.
    folder_id: str | None
    # The new name, or "" to keep the current name.
    name: str = ""
    # Whether to fall back to the root folder if the folder is gone, and to add a number if the name is taken.
    resolves_conflicts: bool = False
    # Whether the entry stays in albums that were given a link after it was deleted. A rewind checks those albums
    # itself.
    stays_in_albums: bool = False


@dataclass(frozen=True)
class Emptied:
    entries: int
    size_bytes: int


@dataclass(frozen=True)
class Restored:
    entries: int = 0
    # The number of entries restored under a different name or into the root folder.
    displaced: int = 0
    # The number of entries left in the trash.
    failed: int = 0

    def __add__(self, other: Restored) -> Restored:
        return Restored(self.entries + other.entries, self.displaced + other.displaced, self.failed + other.failed)


@dataclass(frozen=True)
class _Actor:
    """An account as the `Person` of a background step."""

    account_id: str
    email: str
    root_id: str
    key = None


def page(
    person: Person, after: tuple[int, str] | None, limit: int, key_id: str = "", folder_id: str = ""
) -> tuple[list[Trashed], tuple[int, str] | None]:
    """Return up to `limit` entries from the user's trash, newest first, starting after `after`.

    The second return value is the `after` for the next page (the last entry's deletion time and ID), or None at the
    end. Entries that the user deleted in shared folders are listed only while the user can still edit those folders, so
    a page may be short.

    Pass `key_id` to list only what that access key deleted. Pass `folder_id` to list the contents of that deleted
    folder instead.

    Raises: NotInTrash.
    """
    check_unconfined(person)
    place: Any = Entry.trashed_path
    at: Any = Entry.trashed_at
    is_own = Entry.account == person.account_id
    sources = [is_own & at.is_null(False), shared_trash.deleted_by(person)]
    if folder_id:
        if (top_id := tree.trashed_top(person, folder_id)) is None:
            if _origin(person, folder_id):
                # A share member can only restore a folder as a whole, so don't show them its contents.
                return [], None
            raise NotInTrash(name=folder_id)
        place = Value(tree.visible_path(folder_id))
        at = Value(Entry.get_by_id(top_id).trashed_at).cast("BIGINT")
        sources = [is_own & (Entry.parent == folder_id)]
    query = (
        Entry.select(Entry.entry_id, Entry.name, Entry.kind, place.alias("folder_path"), at.alias("deleted_at"))
        .select_extend(Version.size_bytes, Version.mime_type, Entry.entry_number, Entry.total_bytes)
        .select_extend(Entry.account, Entry.trashed_from_id, Entry.stamp)
        .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        .order_by(at.desc(), Entry.entry_id.desc())
        .limit(limit + 1)
    )
    if key_id:
        query = query.where(Entry.trashed_by == tree.without_nul(key_id))
    if after:
        moment, entry_id = after
        # `trashed_at <= moment` is redundant, but the database needs it to use an index.
        query = query.where((at <= moment) & ((at < moment) | (Entry.entry_id < entry_id)))
    found = sorted((row for one in sources for row in records(_Row, query.where(one))), key=_position, reverse=True)
    origin = functools.cache(lambda from_id: shared_trash.origin(person, from_id))
    fingerprint = stamps.fingerprint()
    views = [_view(row, person, origin, fingerprint) for row in found[:limit]]
    count = how_many_fit(len(one.path.encode()) if one else 0 for one in views)
    return list(filter(None, views[:count])), _position(found[count - 1]) if len(found) > count else None


def purge(person: Person, entry_id: str) -> None:
    """Permanently delete an entry, but only if it's still in the trash. Raises: NotInTrash, OwnerOnly."""
    tree.lock([person.account_id])
    if tree.trashed_top(person, entry_id) is None:
        if _origin(person, entry_id):
            raise OwnerOnly(name=Entry.get_by_id(entry_id).name)
        raise NotInTrash(name=entry_id)
    changes.purge(person, entry_id)


def restore(
    person: Person, entry_id: str, place: RestoreTarget, limits: Limits, *, along_with: Sequence[Update] = ()
) -> str:
    """Restore an entry from the trash and return its new path. The entry may be inside a deleted folder.

    The entry's unexpired shares start working again. Share members can restore what they deleted themselves. If the
    original folder has been given a link or share since the deletion, the entry only returns there if the owner
    specifies that folder. The entry is also removed from albums that have been given a link since then. For
    `along_with`, see `changes.move`.

    Raises: NotInTrash, PlaceGone, PlacePublished, Missing (the target folder), OtherDrive, ReadOnlyShare, NameTaken,
    TooDeep, PathTooLong.
    """
    check_unconfined(person)
    elsewhere = _origin(person, entry_id)
    tree.lock([elsewhere.nearest.owner_id if elsewhere else person.account_id])
    # Look up the origin again, because the user may have lost access to the share before the lock was acquired.
    origin = elsewhere and _origin(person, entry_id)
    if not origin and tree.trashed_top(person, entry_id) is None:
        raise NotInTrash(name=entry_id)
    entry = Entry.get_by_id(entry_id)
    trashed_at = _trashed_at(entry)
    folder = _folder_for(person, entry, trashed_at, place, fallback_id=origin.nearest.entry_id if origin else "")
    name = _name_for(entry, folder, place)
    height, longest = tree.extent_below(entry_id) if entry.kind == "folder" else (0, 0)
    tree.check_place(folder, name, limits, height, longest)
    former_folder_id = entry.trashed_from_id or entry.parent_id or ""
    is_displaced = place.folder_id is None and folder.entry_id != former_folder_id
    update = RestoreEntry(person, entry, folder, name, trashed_at, is_displaced, place.stays_in_albums)
    entry_updates.apply([update, *along_with])
    path = changes.inside(folder.seen_path, name)
    restored = kinds.Restored(path=changes.inside(folder.owner_path, name), entry_id=entry_id)
    changes.record(restored, person, folder.owner_id, path, change=Change("restored", folder.way_to(entry_id, name)))

    # Apps restore entries in any order. If an entry couldn't return to its folder, record that, so it can be moved
    # there if the folder is restored soon afterwards.
    if is_displaced:
        displaced.remember(person, entry_id, former_folder_id, place.name or entry.name, trashed_at)
    if place.folder_id is None and entry.kind == "folder":
        _move_followers(person, entry_id, limits)
    return path


def continue_moving_followers(limits: Limits, actor_id: str, folder_id: str) -> None:
    """Move the next entries into a restored folder, for the account that restored it."""
    account = Account.get_or_none(Account.account_id == actor_id, Account.root_id != "")
    if account is None:
        return
    actor = _Actor(account.account_id, account.email, account.root_id)
    try:
        changes.reach_to_change(actor, folder_id)
    except Missing:
        return
    _move_followers(actor, folder_id, limits)


def restore_since(
    person: Person, since: int, after: tuple[int, str] | None, limit: int, limits: Limits, *, key_id: str = ""
) -> tuple[Restored, tuple[int, str] | None]:
    """Restore a page of the entries deleted at or after `since`. For `after` and `key_id`, see `page`.

    The most recent deletion is undone first, so that a folder is restored before the files that were deleted from it.

    Conflicts are resolved automatically. If an entry's name is taken, a number is added. If it can't return to its
    folder, it goes to the root folder or, for a share member, to the nearest folder in the share. The second return
    value is the next `after`, or None at the end.
    """
    tree.lock([person.account_id, *shared_trash.owner_ids(person)])
    listed, last = page(person, after, limit, key_id)
    recent = [one for one in listed if one.trashed_at >= since]
    restored = 0
    displaced_count = 0
    for one in recent:
        # Both errors are raised before any change, so the transaction can continue.
        with suppress(TooDeep, PathTooLong):
            place = Entry.get_by_id(one.entry_id).trashed_from_id, one.name
            restore(person, one.entry_id, RestoreTarget(None, resolves_conflicts=True), limits)
            entry = Entry.get_by_id(one.entry_id)
            restored += 1
            if (entry.parent_id, entry.name) != place:
                displaced_count += 1
    following = last if last and last[0] >= since else None
    # The device's deletions have now been undone, which may clear its mass change warning.
    if key_id and following is None:
        mass_changes.recount(person.account_id)
    return Restored(restored, displaced_count, len(recent) - restored), following


def last_trashed_at(person: Person, if_match: str = "") -> int:
    """Return the latest moment in the person's trash. It lies in the future if the clock was ahead.

    `if_match` is checked in the same snapshot. `empty` spares whatever enters the trash after the returned moment, so
    each of its transactions deletes only what the token covers.

    Raises: AccessKeyConfined, PreconditionFailed.
    """
    check_unconfined(person)
    preconditions.check(if_match, lambda: preconditions.trash_token(person.account_id), name="")
    mine = (Entry.account == person.account_id) & Entry.trashed_at.is_null(False)
    return int(Entry.select(fn.MAX(Entry.trashed_at)).where(mine).scalar() or 0)


def empty(person: Person, until: int, limit: int) -> Emptied:
    """Permanently delete up to `limit` entries that were moved to the user's trash at or before `until`."""
    check_unconfined(person)
    tree.lock([person.account_id])
    mine = (Entry.account == person.account_id) & (Entry.trashed_at <= until)
    ids = [one for (one,) in rows(Entry.select(Entry.entry_id).where(mine).order_by(Entry.trashed_at).limit(limit))]
    if not ids:
        return Emptied(0, 0)
    ids = large_deletions.limit_batch(ids)
    size = sum(changes.take_out(person.account_id, ids).values())
    changes.record(kinds.TrashEmptied(entries=len(ids), bytes=size), person, person.account_id)
    return Emptied(len(ids), size)


def due(age_us: int, limit: int) -> list[tuple[str, str]]:
    """Return (entry ID, owner ID) for entries that have been in the trash for longer than `age_us`."""
    return _trashed_before(before=confirmed_now() - age_us, limit=limit)


def end(found: Sequence[tuple[str, str]], age_us: int) -> int:
    """Permanently delete the entries returned by `due`, unless they've since been restored. Return the count."""
    # The next call of `due` returns the others again.
    found = found[: len(large_deletions.limit_batch([entry_id for entry_id, _ in found]))]
    tree.lock({owner_id for _, owner_id in found})
    before = confirmed_now() - age_us
    deleted = 0
    for owner_id in sorted({owner_id for _, owner_id in found}):
        named = [entry_id for entry_id, its_owner_id in found if its_owner_id == owner_id]
        still_due = Entry.select(Entry.entry_id, Entry.name, Entry.trashed_path).where(
            Entry.entry_id.in_(named) & (Entry.trashed_at < before)
        )
        names = {entry_id: f"{path.rstrip('/')}/{name}" for entry_id, name, path in rows(still_due)}
        for entry_id, size in changes.take_out(owner_id, list(names)).items():
            events.record(
                kinds.TrashExpired(path=names[entry_id], entry_id=entry_id, bytes=size), account_id=owner_id, by=""
            )
        deleted += len(names)
    return deleted


def _position(row: _Row) -> tuple[int, str]:
    return row.deleted_at, row.entry_id


def _view(row: _Row, person: Person, origin_of: Callable[[str], Origin | None], fingerprint: str) -> Trashed | None:
    """Convert a trash row to a list item, or return None if the user can no longer restore the entry.

    An entry in someone else's trash is one that the user deleted in a shared folder. `origin_of` returns its original
    folder as the user sees it, or None if they can no longer write there.
    """
    folder_path = row.folder_path
    owner_email = ""
    if row.account_id != person.account_id:
        if (origin := origin_of(row.trashed_from_id or "")) is None:
            return None
        folder_path = origin.seen_path
        owner_email = origin.nearest.owner_email
    return Trashed(
        entry_id=row.entry_id,
        name=row.name,
        is_folder=row.kind == "folder",
        path=changes.inside(folder_path, row.name),
        trashed_at=row.deleted_at,
        size_bytes=row.size_bytes or 0,
        number=row.entry_number,
        mime_type=row.mime_type or "",
        total_bytes=row.total_bytes,
        change_token=preconditions.listed_entry_token(row.entry_id, row.stamp, row.deleted_at, fingerprint),
        owner_email=owner_email,
    )


def _origin(person: Person, entry_id: str) -> Origin | None:
    """Return where the user deleted someone else's entry from, if they can still restore it."""
    entry = Entry.get_or_none(Entry.entry_id == tree.without_nul(entry_id), shared_trash.deleted_by(person))
    return shared_trash.origin(person, entry.trashed_from_id or "") if entry else None


def check_unconfined(person: Person) -> None:
    if tree.is_confined(person):
        raise AccessKeyConfined


def _trashed_at(entry: Entry) -> int:
    """Return when an entry was moved to the trash, either directly or along with an ancestor folder."""
    if entry.trashed_at is not None:
        return int(entry.trashed_at)
    top_id, _ = tree.way_from_top(entry.entry_id)[0]
    return int(Entry.get_by_id(top_id).trashed_at or 0)


def _folder_for(person: Person, entry: Entry, trashed_at: int, place: RestoreTarget, fallback_id: str) -> Reached:
    """Return the folder to restore an entry into.

    This is the folder specified by `place`, or else the one the entry was deleted from at `trashed_at`. If the entry
    can't return there and `place.resolves_conflicts` is set, use `fallback_id` ("" means the root folder).

    Raises: Missing, OtherDrive, ReadOnlyShare, PlaceGone, PlacePublished.
    """
    if place.folder_id is not None:
        folder = tree.reach_folder(person, place.folder_id)
        if folder.owner_id != entry.account_id:
            raise OtherDrive(name=entry.name)
        return folder.check_writable()
    try:
        return _former_folder(person, entry.trashed_from_id or entry.parent_id or "", entry.name, trashed_at)
    except PlaceGone:
        if place.resolves_conflicts:
            return tree.reach_folder(person, fallback_id)
        raise


def _former_folder(person: Person, folder_id: str, name: str, trashed_at: int) -> Reached:
    """Return the folder an entry was deleted from, if the entry is allowed to return there.

    It isn't allowed if the folder is gone, or has become accessible through a link or share since `trashed_at`.
    Otherwise, the new audience would see something that was deleted before they had access.

    Raises: PlaceGone, PlacePublished.
    """
    try:
        folder = tree.reach_folder(person, folder_id)
    except Missing as error:
        raise PlaceGone(name=name) from error

    # Only check this for the owner. A share member has no private folder in this drive, and could upload the same file
    # to the folder anyway.
    if folder.is_own and audiences.is_any_newer(audiences.of_entries(folder.path_ids), folder_id, trashed_at):
        raise PlacePublished(name=name)
    return folder


def _move_followers(person: Person, folder_id: str, limits: Limits) -> None:
    for follower in displaced.take_followers(person, folder_id):
        _follow(person, follower, limits)


def _follow(person: Person, follower: DisplacedEntry, limits: Limits) -> None:
    """Move a displaced entry back into its newly restored folder. If the move is rejected, leave it alone."""
    # Both calls raise before they change anything.
    with suppress(CloudError):
        _former_folder(person, follower.folder_id, follower.name, follower.trashed_at)
        changes.move(person, follower.entry_id, changes.Move(follower.folder_id, follower.name), limits)


def _name_for(entry: Entry, folder: Reached, place: RestoreTarget) -> str:
    """Return the name under which to restore the entry. Raises: NameTaken."""
    name = place.name or entry.name
    if tree.live_child(folder.entry_id, name) is None:
        return name
    if not place.resolves_conflicts:
        raise NameTaken(name=name)
    return paths.free_name(name, lambda candidate: tree.live_child(folder.entry_id, candidate) is not None)


@prepared.rows(tuple[str, str])
def _trashed_before(before: int, limit: int) -> Any:
    query = Entry.select(Entry.entry_id, Entry.account)
    return query.where(Entry.trashed_at < before).order_by(Entry.trashed_at).limit(limit)
