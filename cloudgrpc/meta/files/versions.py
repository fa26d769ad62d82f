"""List, restore and delete file versions, and enforce the version limit."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import items
from cloudgrpc.core.files import retention, saves
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.files.folder_history import Change
from cloudgrpc.core.files.retention import StoredVersion
from cloudgrpc.errors import Missing, VersionNewest, VersionUnknown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import audiences, authors, auto_free, digests, entry_updates, holds, preconditions, tree
from cloudgrpc.meta.files.changes import check_version, discard, reach_to_change, record
from cloudgrpc.meta.files.entry_updates import RewindVersion, SetVersion, VersionCause
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.files.new_versions import Twin, add_copies
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import shared_versions

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person, Reached


@dataclass(frozen=True)
class Content:
    """A version of a file, as shown in the file's history. Times are microseconds since 1970."""

    version: int
    size_bytes: int
    mime_type: str
    digest: str
    created_at: int
    # The author's email address, or "" if unknown. `authors.visible_address` decides what is shown here.
    made_by: str
    is_newest: bool
    attributes: Attributes = NO_ATTRIBUTES
    is_extra: bool = False
    # Whether restoring this version would reveal it to a link or share that has never shown it. Only set for the owner.
    is_unpublished: bool = False
    change_token: str = ""


@dataclass(frozen=True, slots=True)
class PreviousVersion:
    file_id: str
    newest_id: str
    version_id: str
    size_bytes: int
    is_extra: bool


@dataclass(frozen=True)
class Deleted:
    versions: int
    freed_bytes: int


@prepared.number
def newest_number(file_id: str) -> Any:
    """Return the number of the file's newest version."""
    query = Version.select(Version.number).join(Entry, on=(Entry.version_id == Version.version_id))
    return query.where(Entry.entry_id == file_id)


def page(person: Person, file_id: str, before: int | None, limit: int) -> tuple[list[Content], int | None]:
    """Return up to `limit` of a live file's versions that the user is allowed to see, newest first.

    If `before` isn't None, only versions with lower numbers are returned. The second return value is the `before` for
    the next page, or None at the end.

    A share member doesn't see versions that were replaced before the file was shared with them. For the owner,
    `is_unpublished` marks the versions that a link or share would show for the first time if they were restored.

    Raises: Missing.
    """
    file = tree.reach_file(person, file_id)
    owners_key = sealing.wrapped_of(file.owner_id)
    first = shared_versions.first_number(person, file)
    query = Version.select().where(Version.entry == file.entry_id, Version.number >= first)
    if before is not None:
        query = query.where(Version.number < before)
    found = list(query.order_by(Version.number.desc()).limit(limit + 1))
    unpublished = _unpublished_numbers(file) if file.is_own else set()
    contents = [
        Content(
            version=one.number,
            size_bytes=one.size_bytes,
            mime_type=one.mime_type,
            digest=digests.trusted_digest(one, owners_key, person),
            created_at=one.created_at,
            made_by=authors.visible_address(one.made_by, person),
            is_newest=one.version_id == file.version_id,
            attributes=_attributes(one),
            is_extra=one.is_extra,
            is_unpublished=one.number in unpublished,
            change_token=_version_token(one, file),
        )
        for one in found[:limit]
    ]
    return contents, contents[-1].version if len(found) > limit else None


def restore(person: Person, file_id: str, number: int, expected_version: int | None, keep: int) -> int:
    """Add a new version with the content of a previous version, and return the new version's number.

    If the newest version already has that content, return its number without changing anything. This lets a client
    safely retry after a lost response.

    Raises: Missing, VersionUnknown, ReadOnlyShare, VersionMoved, QuotaExceeded.
    """
    file = _reach_to_change(person, file_id).check_writable()
    check_version(file.version_id, file.name, expected_version)
    wanted = _version(person, file, number)
    newest = Version.get_by_id(file.version_id)
    if _has_same_content(newest, wanted, sealing.wrapped_of(file.owner_id), person):
        return int(newest.number)
    # A file is limited to `keep` versions, so the new one may push out old ones. The quota check takes the freed bytes
    # into account.
    freed = freed_by_next(file.owner_id, file.entry_id, person, keep)
    quota.add(file.owner_id, items.NEW_VERSION, pushes_out=freed > 0, actor_id=person.account_id)
    is_overdrawn = quota.charge(person, file.owner_id, file.name, wanted.size_bytes, freed, file_id=file.entry_id)
    added = add(person, file.owner_id, file.entry_id, wanted.version_id, wanted.wrapped_key)
    restored = kinds.VersionRestored(path=file.owner_path, file_id=file.entry_id, restored=number, version=added)
    record(restored, person, file.owner_id, file.seen_path, change=Change("changed", file.way))
    prune(file.owner_id, file.entry_id, file.owner_path, added, limit_for(person, file.owner_id, keep))
    # The owner may exceed the quota if the excess can be freed by deleting this file's previous versions or, with
    # `auto_free`, the drive's oldest trash and versions.
    if is_overdrawn:
        auto_free.make_way(file.owner_id, file.entry_id)
    auto_free.repay(person, file.owner_id, file.owner_path)
    return added


def prepare_rewind(
    owner: Person, file_id: str, version_id: str, began_at: int, *, may_be_unseen: bool
) -> RewindVersion:
    """Return the update that makes a previous version the newest again, for a rewind begun at `began_at`.

    Unlike `restore`, this doesn't add a version or push any out, because a rewind must not need additional storage.

    Raises: Missing, unless it's a previous version of a file that still exists.
    """
    found = _older(file_id, version_id)
    if found is None or not tree.is_kept(file_id):
        raise Missing(what=f"Version {version_id}")
    number, size_bytes, is_extra = found
    newest = newest_number(file_id)
    if number >= newest:
        raise Missing(what=f"Version {version_id}")
    return RewindVersion(
        owner=owner,
        file_id=file_id,
        version_id=version_id,
        size_bytes=size_bytes,
        is_extra=bool(is_extra),
        old_number=number,
        new_number=newest + 1,
        rewind_began_at=began_at,
        may_be_unseen=may_be_unseen,
    )


def record_rewind(update: RewindVersion) -> None:
    """Record the event for an update from `prepare_rewind`, after it has been applied."""
    owner = update.owner
    file_id = update.file_id
    try:
        file = tree.reach_file(owner, file_id)
    except Missing:
        path = tree.visible_path(file_id)
        change = None
    else:
        path = file.owner_path
        change = Change("changed", file.way)
    restored = kinds.VersionRestored(path=path, file_id=file_id, restored=update.old_number, version=update.new_number)
    record(restored, owner, owner.account_id, change=change)


def delete(person: Person, file_id: str, number: int, if_match: str = "") -> None:
    """Permanently delete an older version of the person's own file.

    Raises: Missing, VersionUnknown, OwnerOnly, VersionNewest, PreconditionFailed.
    """
    file = _reach_to_change(person, file_id).check_own()
    version = _version(person, file, number)
    if version.version_id == file.version_id:
        raise VersionNewest(name=file.name, version=number)
    preconditions.check(if_match, lambda: _version_token(version, file), file.name)
    size = discard(file.owner_id, [version.version_id])
    deleted = kinds.VersionDeleted(path=file.owner_path, file_id=file.entry_id, version=number, bytes=size)
    record(deleted, person, file.owner_id)


def list_previous(person: Person, entry_id: str) -> list[PreviousVersion]:
    """Return the previous versions of the files at or below an entry of the person. Raises: Missing, OwnerOnly."""
    found = tree.below(Entry.entry_id == tree.reach(person, entry_id).check_own().entry_id)
    is_older = (Version.entry == Entry.entry_id) & (Version.version_id != Entry.version_id)
    columns = Entry.entry_id, Entry.version_id, Version.version_id, Version.size_bytes, Version.is_extra
    return [PreviousVersion(*row) for row in rows(tree.entries_of(found, *columns).join(Version, on=is_older))]


def previous_token(previous: Sequence[PreviousVersion]) -> str:
    return preconditions.versions_token((version.version_id, version.newest_id) for version in previous)


def files_with_older(person: Person, entry_id: str, if_match: str = "") -> list[tuple[str, str]]:
    """Return the files that have previous versions at or below an entry, each with the ID of its newest version.

    Raises: Missing, OwnerOnly, PreconditionFailed.
    """
    previous = list_previous(person, entry_id)
    preconditions.check(if_match, lambda: previous_token(previous), name="")
    return list(dict.fromkeys((version.file_id, version.newest_id) for version in previous))


def delete_older(person: Person, entry_id: str, files: Sequence[tuple[str, str]]) -> Deleted:
    """Permanently delete the older versions of files that `files_with_older` found.

    A file is spared if it has left the entry or got a new version since then.

    Raises: Missing, OwnerOnly.
    """
    top = reach_to_change(person, entry_id).check_own().check_writable()
    count = 0
    size = 0
    for file_id, newest_id in files:
        if not tree.is_within(top.entry_id, file_id):
            continue
        stored = _newest_first(top.owner_id, file_id)
        older = stored[1:]
        if older and stored[0].version_id == newest_id:
            count += len(older)
            size += discard(top.owner_id, [one.version_id for one in older])
    if count:
        deleted = kinds.VersionsDeleted(path=top.owner_path, entry_id=top.entry_id, versions=count, bytes=size)
        record(deleted, person, top.owner_id)
    return Deleted(count, size)


def add(
    person: Person,
    owner_id: str,
    file_id: str,
    like_id: str,
    wrapped_key: str,
    *,
    source: Reached | None = None,
    is_foreign: bool = False,
) -> int:
    """Add a version with the content of version `like_id`, which can be of any file. Return its number.

    The caller must hold the locks on both files' drives, and must have charged the quota. `wrapped_key` is the
    content's data key, wrapped with the file owner's key. `source` is the file being copied, or None if `like_id` is
    one of this file's own versions.
    """
    number = int(Version.select(fn.COALESCE(fn.MAX(Version.number), 0)).where(Version.entry == file_id).scalar()) + 1
    version_id = new_id()
    moment = now()
    twin = Twin(file_id, like_id, version_id, wrapped_key)
    add_copies([twin], owner_id, person.email, moment, number=number, is_foreign=is_foreign)
    if source is None:
        cause = VersionCause.RESTORE
    else:
        cause = VersionCause.FIRST if number == 1 else VersionCause.OVERWRITE
    entry_updates.apply([SetVersion(person, owner_id, file_id, version_id, cause, source)], moment)
    return number


def inherit_mode(version: Version, earlier: Version) -> None:
    """Copy the previous version's mode to `version` if it should be inherited. The caller must save it."""
    if saves.inherits_mode(version.mode, version.link_target, earlier.link_target):
        version.mode = earlier.mode
        version.is_foreign = earlier.is_foreign


def prune(owner_id: str, file_id: str, path: str, newest: int, keep: int) -> int:
    """Limit a file to `keep` versions that count towards the quota. Return how many versions were deleted.

    Among the surplus versions, the last one from certain days and weeks is kept as an extra version outside the quota,
    and the rest are deleted. The owner's newest version is always kept, as are versions that a hold protects for a
    rewind.

    The caller must hold the drive lock. `newest` is the newest version's number, and `path` is the file's path in the
    owner's drive.
    """
    # Version numbers start at 1, so in this case the file has at most `keep` versions.
    if newest <= keep:
        return 0
    extra, old = retention.thin(_newest_first(owner_id, file_id), keep, holds.held_moments(owner_id))
    if extra:
        quota.end_credits(owner_id, file_id)
        Version.update(is_extra=True).where(Version.version_id.in_([one.version_id for one in extra])).execute()
        quota.release(owner_id, sum(one.size_bytes for one in extra))
        quota.count(owner_id, items.Items(versions=-len(extra)))
    if old:
        size = discard(owner_id, [one.version_id for one in old])
        pruned = kinds.VersionsPruned(path=path, file_id=file_id, versions=len(old), bytes=size)
        events.record(pruned, account_id=owner_id, by="")
    return len(old)


def freed_by_next(owner_id: str, file_id: str, person: Person, keep: int) -> int:
    """Return the number of bytes that `prune` will free if the user adds a version now."""
    found = _newest_first(owner_id, file_id)
    keep = limit_for(person, owner_id, keep)
    if len(found) < keep:
        return 0
    added = StoredVersion("", 0, now(), person.account_id == owner_id, is_extra=False)
    return sum(one.size_bytes for one in retention.beyond_limit([added, *found], keep, holds.held_moments(owner_id)))


def limit_for(person: Person, owner_id: str, keep: int) -> int:
    """Return the version limit that applies when the user adds a version to one of this owner's files."""
    return 1 if tree.keeps_no_past(person, owner_id) else keep


@prepared.rows(StoredVersion)
def _newest_first(owner_id: str, file_id: str) -> Any:
    email = Account.select(Account.email).where(Account.account_id == owner_id)
    # `made_by` is "" for old versions, which date from when only owners could write.
    is_by_owner = ((Version.made_by == "") | Version.made_by.in_(email)).alias("is_by_owner")
    query = Version.select(Version.version_id, Version.size_bytes, Version.created_at, is_by_owner, Version.is_extra)
    return query.where(Version.entry == file_id).order_by(Version.number.desc())


def overfull(after: str, keep: int, limit: int) -> tuple[list[tuple[str, str]], str]:
    """Scan the next `limit` versions, starting after the file ID `after`, for files over the version limit.

    Return (file ID, owner ID) for each file with more than `keep` versions, and the next `after` ("" at the end).
    `prune` may not delete anything from some of these files, because it keeps extra versions and the owner's newest
    version.
    """
    ids = _next_files(after, limit)
    if not ids:
        return [], ""
    found = _overfull(after, last=ids[-1], keep=keep)
    return [(file_id, owner_id) for file_id, owner_id in found if owner_id], ids[-1] if len(ids) == limit else ""


def prune_overfull(found: Sequence[tuple[str, str]], keep: int) -> int:
    """Call `prune` on the files returned by `overfull`. Return how many versions were deleted."""
    tree.lock({owner_id for _, owner_id in found})
    pruned = 0
    for file_id, owner_id in found:
        if tree.is_kept(file_id):
            # Pass `keep + 1` as the newest version number, so that `prune` doesn't return early.
            pruned += prune(owner_id, file_id, tree.visible_path(file_id), keep + 1, keep)
    return pruned


@prepared.rows(str)
def short_of_storage() -> Any:
    """Return the accounts whose extra versions don't fit in their unused quota."""
    return (
        Version.select(Account.account_id)
        # CROSS JOIN makes SQLite start with the index on extra versions.
        .join(Entry, JOIN.CROSS)
        .join(Account, JOIN.CROSS)
        .where(Version.is_extra, Version.entry == Entry.entry_id, Entry.account == Account.account_id)
        .group_by(Account.account_id)
        .having(fn.SUM(Version.size_bytes) > Account.quota_bytes - Account.used_bytes)
    )


def oldest_extra(needed_bytes: int, limit: int) -> dict[str, int]:
    """Sum the sizes of the oldest extra versions across all drives, by owner.

    Stop after `limit` versions, or once the total reaches `needed_bytes`.
    """
    sizes = Counter[str]()
    for owner_id, size in _all_extra(limit) if needed_bytes else ():
        if sizes.total() < needed_bytes:
            sizes[owner_id] += size
    return sizes


def drop_extra(owner_id: str, limit: int, min_bytes: int = 0) -> int:
    """Delete up to `limit` of a drive's oldest extra versions, and return how many were deleted.

    Extra versions are the daily and weekly versions kept beyond the version limit. They don't count towards the quota,
    and may only occupy its unused part. Deletion stops once at least `min_bytes` have been freed and the remaining
    extra versions fit in the unused quota.
    """
    tree.lock([owner_id])
    found = _extra(owner_id)
    account = Account.get_by_id(owner_id)
    excess = max(min_bytes, account.used_bytes + sum(size for _, _, size in found) - account.quota_bytes)
    dropped = 0
    for version_id, file_id, size in found:
        if excess <= 0 or dropped == limit:
            break
        excess -= size
        # Leave the rows of a permanently deleted file to the sweep.
        if not tree.is_kept(file_id):
            continue
        discard(owner_id, [version_id])
        dropped += 1
        event = kinds.VersionsDropped(path=tree.visible_path(file_id), file_id=file_id, versions=1, bytes=0)
        events.record(event, account_id=owner_id, by="")
    return dropped


def _reach_to_change(person: Person, file_id: str) -> Reached:
    """Lock a file's drive and return the file's current state. Raises: Missing, including for a folder."""
    file = reach_to_change(person, file_id)
    if file.is_folder:
        raise Missing(what=f"File {file_id}")
    return file


def _version_token(version: Version, file: Reached) -> str:
    return preconditions.versions_token([(version.version_id, file.version_id or "")])


def _unpublished_numbers(file: Reached) -> set[int]:
    """Return the numbers of the versions that were replaced before one of the file's audiences had access.

    An audience is the set of people who have access through one share or link. Restoring such a version would reveal it
    to them for the first time, so it's flagged in the owner's version list.
    """
    its_audiences = audiences.of_entries(file.path_ids)
    if not its_audiences:
        return set()
    query = Version.select(Version.number, Version.created_at).where(Version.entry == file.entry_id)
    return {
        number
        for (number, _), (_, replaced_at) in pairwise(rows(query.order_by(Version.number)))
        if audiences.is_any_newer(its_audiences, file.entry_id, replaced_at)
    }


def _has_same_content(one: Version, other: Version, owners_key: str, person: Person) -> bool:
    """Return whether two versions with the same owner are known to have the same content and attributes."""
    if one.mime_type != other.mime_type or _attributes(one) != _attributes(other):
        return False
    return digests.have_same_bytes(one, other, owners_key, person)


def _attributes(version: Version) -> Attributes:
    return Attributes(version.modified_ns, version.mode, version.link_target)


def _version(person: Person, file: Reached, number: int) -> Version:
    version: Version | None = Version.get_or_none((Version.entry == file.entry_id) & (Version.number == number))
    if version is None or number < shared_versions.first_number(person, file):
        raise VersionUnknown(version=number, name=file.name)
    return version


@prepared.row(tuple[int, int, bool])
def _older(file_id: str, version_id: str) -> Any:
    query = Version.select(Version.number, Version.size_bytes, Version.is_extra)
    return query.where(Version.version_id == version_id, Version.entry == file_id)


@prepared.rows(tuple[str, str | None])
def _overfull(after: str, last: str, keep: int) -> Any:
    """Return the files in an ID range with more than `keep` versions. The owner ID is None for purged files."""
    # Use a subquery, because with a join PostgreSQL might scan all entries.
    owner = Entry.select(Entry.account).where(Entry.entry_id == Version.entry, Entry.purged_at.is_null())
    return (
        Version.select(Version.entry, owner)
        .where(Version.entry > after, Version.entry <= last)
        .group_by(Version.entry)
        .having(fn.COUNT(Version.number) > keep)
        .order_by(Version.entry)
    )


@prepared.rows(str)
def _next_files(after: str, limit: int) -> Any:
    return Version.select(Version.entry).where(Version.entry > after).order_by(Version.entry).limit(limit)


@prepared.rows(tuple[str, str, int])
def _extra(owner_id: str) -> Any:
    query = Version.select(Version.version_id, Version.entry, Version.size_bytes).join(Entry, JOIN.CROSS)
    query = query.where(Version.is_extra, Version.entry == Entry.entry_id, Entry.account == owner_id)
    return query.order_by(Version.created_at, Version.number)


@prepared.rows(tuple[str, int])
def _all_extra(limit: int) -> Any:
    query = Version.select(Entry.account, Version.size_bytes).join(Entry, JOIN.CROSS)
    query = query.where(Version.is_extra, Version.entry == Entry.entry_id, Version.size_bytes > 0)
    return query.order_by(Version.created_at).limit(limit)
