"""Encrypt data that was stored before encryption was enabled.

- A version without a key gets one data key together with all versions that share its chunks, wrapped for each owner.
- An upload without a key gets its own key, to encrypt the digest that its record keeps for responding to retries.
- An unencrypted chunk is replaced in all its extents atomically by an encrypted chunk with a new ID.

The new chunk is recorded as unreferenced before it's sent, so garbage collection deletes it if the replacement fails.
After the replacement, the old chunk is unreferenced, but downloads in progress can still read it until the grace period
ends.
"""

from __future__ import annotations

import secrets
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from peewee import SQL, Cast, Value, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.encryption.sealing import KEY_BYTES, TAG_BYTES, AccountKey, Seal
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import locked, now, rows
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.photos.models import Thumbnail
from cloudgrpc.meta.prepared import update_row
from cloudgrpc.meta.replication import audit
from cloudgrpc.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# These conditions must be written exactly as in the partial indexes, or SQLite won't use the indexes.
NO_KEY = SQL("wrapped_key = ''")
HAS_ANSWER = SQL("digest <> ''")
PLAIN = SQL("NOT is_sealed")


@dataclass(frozen=True)
class Look:
    """Encryption progress: whether any data is left to encrypt, and whether the start event has been recorded."""

    is_left: bool
    is_begun: bool


@dataclass(frozen=True)
class Plain:
    """A chunk that still needs to be encrypted. `holders` lists the nodes that have good copies."""

    chunk_id: str
    length: int
    checksum: str
    position: int
    holders: tuple[str, ...]
    data_key: bytes = field(repr=False)

    @property
    def sealed_length(self) -> int:
        return self.length + TAG_BYTES


@dataclass(frozen=True)
class Page:
    """A page of unencrypted chunks, excluding those whose versions don't have a data key yet.

    The next page starts after the chunk ID `last`, which is "" on the last page.
    """

    chunks: list[Plain]
    last: str


@dataclass(frozen=True)
class Sealed:
    """A chunk's encrypted replacement, and the nodes that have confirmed storing it."""

    chunk_id: str
    checksum: str
    node_ids: tuple[str, ...]


@dataclass(frozen=True)
class Copies:
    """The target (`wanted`) and minimum (`quorum`) number of copies for a new chunk."""

    wanted: int
    quorum: int


@dataclass(frozen=True)
class _Sharer:
    """A version that shares chunks with a given version, or the given version itself.

    `is_owned` means that its account still exists. `owners_key` is the account's wrapped key, or "" if it has none.
    """

    version_id: str
    digest: str
    wrapped_key: str
    owner_id: str
    owners_key: str
    is_owned: bool


def look() -> Look:
    return Look(bool(versions("", 1) or answers("", 1) or _has_plain_chunk()), _has_begun())


def begin() -> None:
    """Record that encryption of existing data has started, unless that's already recorded."""
    if Cluster.update(sealing_since_at=now()).where(Cluster.sealing_since_at.is_null()).execute():
        events.record(kinds.SealingBegun(), by="")


def end() -> bool:
    """Record that everything is encrypted. Return False instead if unencrypted data remains."""
    if look().is_left:
        return False
    if Cluster.update(sealing_since_at=None).where(Cluster.sealing_since_at.is_null(False)).execute():
        events.record(kinds.SealingDone(), by="")
    return True


@prepared.rows(str)
def versions(after: str, limit: int) -> Any:
    """Return the sorted IDs of versions without a data key, starting after `after`."""
    query = Version.select(Version.version_id).where(NO_KEY, Version.version_id > after)
    return query.order_by(Version.version_id).limit(limit)


def give_key(version_id: str) -> int:
    """Assign a single data key to a version and all versions that share its chunks.

    Return the number of versions that didn't have a key. Return 0 if the version has been deleted, or if another owner
    got a copy of the file before all the drives were locked, in which case the caller retries later. Raises:
    MasterKeyMissing, KeyDamaged.
    """
    owners = {one.owner_id for one in _sharers(version_id)}
    tree.lock(owners)
    sharers = _sharers(version_id)
    if not {one.owner_id for one in sharers} <= owners:
        return 0
    # If one of the versions already has a data key that can be unwrapped, the others must get the same one.
    known = next((one for one in sharers if one.wrapped_key and one.is_owned), None)
    data_key = sealing.data_key(known.owners_key, known.wrapped_key) if known else secrets.token_bytes(KEY_BYTES)
    keys: dict[str, AccountKey] = {}
    given = 0
    for one in sharers:
        if one.wrapped_key:
            continue
        if one.owner_id not in keys:
            keys[one.owner_id] = _owners_key(one.owner_id, one.owners_key, is_owned=one.is_owned)
        wrapped = keys[one.owner_id].wrap(data_key)
        digest = Seal(data_key).close_digest(one.digest)
        given += _give_key(one.version_id, wrapped_key=wrapped, digest=digest)
        # Delete the thumbnail, because it isn't encrypted.
        drop_thumbnail(one.version_id)
    return given


@prepared.rows(str)
def answers(after: str, limit: int) -> Any:
    """Return the sorted IDs of finished uploads with an unencrypted digest, starting after `after`."""
    query = _plain_answers().select(Upload.upload_id)
    return query.where(Upload.upload_id > after).order_by(Upload.upload_id).limit(limit)


def seal_answer(upload_id: str) -> int:
    """Encrypt the digest in a finished upload's record. Return 1, or 0 if the record has been deleted.

    The record is used to respond when a client retries its commit. It gets its own data key, wrapped with the owner's
    key.

    Raises: MasterKeyMissing, KeyDamaged.
    """
    row = _answer(upload_id)
    if row is None:
        return 0
    digest, owner_id, owners_key, root_id = row
    data_key = secrets.token_bytes(KEY_BYTES)
    key = _owners_key(owner_id, owners_key, is_owned=root_id != "")
    kept = Seal(data_key).close_digest(digest)
    return _seal_answer(upload_id, wrapped_key=key.wrap(data_key), digest=kept)


def chunks(after: str, limit: int) -> Page:
    """Return the next page of unencrypted chunks that files still use, sorted by ID.

    Each chunk includes the position and data key to encrypt it with. A chunk is skipped while its versions have no key,
    or disagree on the position or the key.
    """
    query = _plain_chunks().select(Chunk.chunk_id, Chunk.length, Chunk.checksum).where(Chunk.chunk_id > after)
    found = rows(query.order_by(Chunk.chunk_id).limit(limit))
    ids = [chunk_id for chunk_id, *_ in found]
    keys = _keys(ids)
    holders = _holders(ids)
    return Page(
        [
            Plain(chunk_id, length, checksum, keys[chunk_id][0], holders.get(chunk_id, ()), keys[chunk_id][1])
            for chunk_id, length, checksum in found
            if chunk_id in keys
        ],
        ids[-1] if len(ids) == limit else "",
    )


def plan(chunk_id: str, length: int, *, is_sealed: bool = True) -> None:
    """Record a new chunk before sending it to nodes, so garbage collection can find it after a crash."""
    _plan(chunk_id, length, now(), is_sealed)


def swap(plain: Plain, sealed: Sealed, copies: Copies, grace_us: int) -> bool:
    """Replace an unencrypted chunk with its encrypted form in every version that uses it.

    Return whether the swap succeeded. If it didn't, garbage collection deletes the new chunk. All of these must be
    true:

    - Files still use the old chunk. All versions that use it have the same data key, and their drives are locked.
    - The new chunk was recorded within the grace period. After that, its files could be deleted as unknown.
    - The new chunk has at least `copies.quorum` copies. It also has as many copies as the old chunk has readable ones,
      or `copies.wanted` if that's lower.

    Raises: MasterKeyMissing, KeyDamaged.
    """
    owners = {owner_id for *_, owner_id, _, _ in _named(plain.chunk_id)}
    tree.lock(owners)
    locked_chunks = {row[0]: row[1:] for row in _lock_chunks(plain.chunk_id, sealed.chunk_id)}
    # The new chunk has been unreferenced ever since `plan` recorded it, so `unreferenced_at` is the time it was
    # planned.
    _, planned_at = locked_chunks.get(sealed.chunk_id, (True, None))
    was_sealed, unreferenced_at = locked_chunks.get(plain.chunk_id, (True, None))
    if planned_at is None:
        return False
    # Record the copies even if the swap is rejected, so that garbage collection can delete them.
    stored = note_stored(sealed)
    if was_sealed or unreferenced_at is not None or now() - planned_at >= grace_us:
        return False
    readable = _readable(plain.chunk_id)
    if stored < max(copies.quorum, min(copies.wanted, readable)) or not _is_named_as(plain, owners):
        return False
    _rename(old_id=plain.chunk_id, new_id=sealed.chunk_id)
    update_row(Chunk.chunk_id, sealed.chunk_id, unreferenced_at=None)
    update_row(Chunk.chunk_id, plain.chunk_id, unreferenced_at=now())
    if stored < copies.wanted:
        # Have the audit count these chunks soon, so that repair adds the missing copies.
        audit.note([plain.chunk_id, sealed.chunk_id])
    return True


def _plain_chunks() -> Any:
    return Chunk.select().where(PLAIN & Chunk.unreferenced_at.is_null())


def _plain_answers() -> Any:
    return Upload.select().where(NO_KEY & HAS_ANSWER)


def _sharers(version_id: str) -> list[_Sharer]:
    """Return a version and all versions that share its chunks, or nothing if it has been deleted.

    Copying a file copies the references to all its chunks, so versions that share one chunk share all of them, apart
    from any that have already been deleted.
    """
    ids = {version_id, *_sharing(version_id)}
    found = _sharer_rows(sorted(ids))
    return [
        _Sharer(its_id, digest, wrapped_key, owner_id, owners_key, root_id != "")
        for its_id, digest, wrapped_key, owner_id, owners_key, root_id in found
    ]


def _owners_key(owner_id: str, owners_key: str, *, is_owned: bool) -> AccountKey:
    """Return an account's key, or for a removed account, a throwaway random key that no one can use."""
    return sealing.account_key(owner_id, owners_key) if is_owned else AccountKey(secrets.token_bytes(KEY_BYTES))


def _keys(chunk_ids: Sequence[str]) -> dict[str, tuple[int, bytes]]:
    """Return each chunk's position and data key, provided that all versions using the chunk agree on both.

    Other chunks are omitted, because `swap` would reject them and they'd be encrypted and sent over and over.
    """
    query = (
        Extent.select(Extent.chunk, Extent.position, Account.wrapped_key, Version.wrapped_key)
        .join(Version)
        .join(Entry)
        .join(Account)
        .where(Extent.chunk.in_(list(chunk_ids)) & (Account.root_id != ""))
    )
    found: dict[str, set[tuple[int, bytes] | None]] = {}
    for chunk_id, position, owners_key, wrapped in rows(query):
        key = None
        if wrapped:
            # One unreadable key must not block the other chunks.
            with suppress(MasterKeyMissing, KeyDamaged):
                key = position, sealing.data_key(owners_key, wrapped)
        found.setdefault(chunk_id, set()).add(key)
    return {chunk_id: key for chunk_id, keys in found.items() if len(keys) == 1 for key in keys if key}


def _holders(chunk_ids: Sequence[str]) -> dict[str, tuple[str, ...]]:
    good = Copy.select(Copy.chunk, Copy.node).where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state == "good"))
    found: dict[str, tuple[str, ...]] = {}
    for chunk_id, node_id in rows(good):
        found[chunk_id] = (*found.get(chunk_id, ()), node_id)
    return found


def note_stored(sealed: Sealed) -> int:
    """Record the copies of a new chunk, and return how many were recorded.

    Skip copies on removed nodes, and copies that a node has been told to delete.
    """
    update_row(Chunk.chunk_id, sealed.chunk_id, checksum=sealed.checksum)
    stored = 0
    for node_id in sealed.node_ids:
        stored += _add_copy(sealed.chunk_id, node_id, now())
        _forget_stray(sealed.chunk_id, node_id)
    return stored


def _is_named_as(plain: Plain, owners: Iterable[str]) -> bool:
    """Return whether the chunk is in use and its encrypted form would fit every version that uses it.

    Each version must have the chunk at the same position, use the same data key, and belong to one of the locked
    `owners`.
    """
    uses = _named(plain.chunk_id)
    for position, wrapped_key, owner_id, owners_key, root_id in uses:
        if position != plain.position or owner_id not in owners:
            return False
        # A removed account has no root folder. Its key has been deleted, so no one can read its data anyway.
        if not root_id:
            continue
        if wrapped_key == "" or sealing.data_key(owners_key, wrapped_key) != plain.data_key:
            return False
    return bool(uses)


@prepared.rows(str)
def _sharing(version_id: str) -> Any:
    other = Extent.alias()
    return (
        Extent.select(other.version)
        .distinct()
        .join(other, on=(other.chunk == Extent.chunk))
        .where(Extent.version == version_id)
    )


@prepared.change
def _add_copy(chunk_id: str, node_id: str, moment: int) -> Any:
    doomed = Stray.select().where(
        (Stray.node == Node.node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null(False)
    )
    there = Node.select(chunk_id, Node.node_id, Value("good"), Cast(moment, "BIGINT"))
    return Copy.insert_from(
        there.where((Node.node_id == node_id) & ~fn.EXISTS(doomed)),
        [Copy.chunk, Copy.node, Copy.state, Copy.created_at],
    )


@prepared.rows(tuple[str, str, str, str, str, str])
def _sharer_rows(ids: Sequence[str]) -> Any:
    return (
        Version.select(
            Version.version_id, Version.digest, Version.wrapped_key, Entry.account, Account.wrapped_key, Account.root_id
        )
        .join(Entry)
        .join(Account)
        .where(Version.version_id.in_(ids))
    )


@prepared.change
def _give_key(version_id: str, wrapped_key: str, digest: str) -> Any:
    query = Version.update(wrapped_key=wrapped_key, digest=digest, checksums="")
    return query.where((Version.version_id == version_id) & (Version.wrapped_key == ""))


@prepared.change
def drop_thumbnail(version_id: str) -> Any:
    return Thumbnail.delete().where(Thumbnail.version == version_id)


@prepared.row(tuple[str, str, str, str])
def _answer(upload_id: str) -> Any:
    return (
        Upload.select(Upload.digest, Upload.account, Account.wrapped_key, Account.root_id)
        .join(Account, on=(Account.account_id == Upload.account))
        .where((Upload.upload_id == upload_id) & (Upload.wrapped_key == "") & (Upload.digest != ""))
    )


@prepared.change
def _seal_answer(upload_id: str, wrapped_key: str, digest: str) -> Any:
    query = Upload.update(wrapped_key=wrapped_key, digest=digest)
    return query.where((Upload.upload_id == upload_id) & (Upload.wrapped_key == ""))


@prepared.change
def _plan(chunk_id: str, length: int, moment: int, is_sealed: bool) -> Any:
    return Chunk.insert(
        chunk_id=chunk_id, length=length, checksum="", created_at=moment, unreferenced_at=moment, is_sealed=is_sealed
    )


@prepared.rows(tuple[int, str, str, str, str])
def _named(chunk_id: str) -> Any:
    query = Extent.select(Extent.position, Version.wrapped_key, Entry.account, Account.wrapped_key, Account.root_id)
    return query.join(Version).join(Entry).join(Account).where(Extent.chunk == chunk_id)


@prepared.rows(tuple[str, int, int | None])
def _lock_chunks(old_id: str, new_id: str) -> Any:
    query = Chunk.select(Chunk.chunk_id, Chunk.is_sealed, Chunk.unreferenced_at)
    return locked(query.where(Chunk.chunk_id.in_([old_id, new_id])).order_by(Chunk.chunk_id))


@prepared.change
def _forget_stray(chunk_id: str, node_id: str) -> Any:
    return Stray.delete().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null())


@prepared.number
def _readable(chunk_id: str) -> Any:
    query = Copy.select(fn.COUNT(Copy.node)).join(Node)
    return query.where((Copy.chunk == chunk_id) & (Copy.state == "good") & Node.is_online)


@prepared.change
def _rename(old_id: str, new_id: str) -> Any:
    return Extent.update(chunk=new_id).where(Extent.chunk == old_id)


@prepared.exists
def _has_plain_chunk() -> Any:
    return _plain_chunks().select(Chunk.chunk_id).where(Chunk.chunk_id > "").limit(1)


@prepared.exists
def _has_begun() -> Any:
    return Cluster.select(Cluster.cluster_id).where(Cluster.sealing_since_at.is_null(False))
