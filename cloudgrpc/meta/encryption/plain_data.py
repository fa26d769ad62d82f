"""Encrypt data that was stored before encryption was switched on.

version without a key    -> It and all versions that share its chunks get one data key, wrapped for each owner.
upload without a key     -> The digest in its record, which answers a retry, is encrypted with a key of its own.
plain chunk              -> An encrypted chunk with another ID replaces it in all its extents at once.

The new chunk is recorded as unreferenced before it is sent, so garbage collection deletes it if the replacement fails.
The old chunk is unreferenced after the replacement. Running downloads can read it until the grace period ends.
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

# These conditions must be written exactly as in the partial indexes. Otherwise SQLite does not use the indexes.
NO_KEY = SQL("wrapped_key = ''")
HAS_ANSWER = SQL("digest <> ''")
PLAIN = SQL("NOT is_sealed")


@dataclass(frozen=True)
class Look:
    """The state of the work: whether data is left to encrypt, and whether an event has recorded the beginning."""

    is_left: bool
    is_begun: bool


@dataclass(frozen=True)
class Plain:
    """An unencrypted chunk that must be encrypted. `holders` are the nodes with good copies."""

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
    """Some unencrypted chunks, without those whose versions have no data key yet.

    The next page begins after the chunk ID `last`, which is "" at the end.
    """

    chunks: list[Plain]
    last: str


@dataclass(frozen=True)
class Sealed:
    """The encrypted replacement of a chunk, and the nodes that have confirmed it."""

    chunk_id: str
    checksum: str
    node_ids: tuple[str, ...]


@dataclass(frozen=True)
class Copies:
    """The number of copies that a new chunk should have (`wanted`), and the number that it must have (`quorum`)."""

    wanted: int
    quorum: int


@dataclass(frozen=True)
class _Sharer:
    """A version that shares chunks with a given version, or that version itself.

    `is_owned` means that its account still exists. `owners_key` is the account's wrapped key, "" if it has none.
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
    """Record once that encryption of existing data has begun."""
    if Cluster.update(sealing_since_at=now()).where(Cluster.sealing_since_at.is_null()).execute():
        events.record(kinds.SealingBegun(), by="")


def end() -> bool:
    """Record that everything is encrypted. Return False if something is left."""
    if look().is_left:
        return False
    if Cluster.update(sealing_since_at=None).where(Cluster.sealing_since_at.is_null(False)).execute():
        events.record(kinds.SealingDone(), by="")
    return True


@prepared.rows(str)
def versions(after: str, limit: int) -> Any:
    """Return the IDs of versions without a key, in order, beginning after `after`."""
    query = Version.select(Version.version_id).where(NO_KEY, Version.version_id > after)
    return query.order_by(Version.version_id).limit(limit)


def give_key(version_id: str) -> int:
    """Give one data key to a version and to all versions that share its chunks. Return how many of them had no key.

    Return 0 if the version was deleted. Return 0 too if another owner got a copy of the file before all drives were
    locked. The caller then tries again later. Raises: MasterKeyMissing, KeyDamaged.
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
        # The thumbnail is dropped, because it is not encrypted.
        drop_thumbnail(one.version_id)
    return given


@prepared.rows(str)
def answers(after: str, limit: int) -> Any:
    """Return the IDs of finished uploads whose records have an unencrypted digest, in order and after `after`."""
    query = _plain_answers().select(Upload.upload_id)
    return query.where(Upload.upload_id > after).order_by(Upload.upload_id).limit(limit)


def seal_answer(upload_id: str) -> int:
    """Encrypt the digest in the record of a finished upload. Return 1, or 0 if the record was deleted.

    That record answers a client that retries its commit. It gets a data key of its own, wrapped with the owner's key.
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
    """Return the next unencrypted chunks that files need, in the order of their IDs.

    Each comes with the position and the data key with which it must be encrypted. A chunk is left out while its
    versions have no key, or disagree on either.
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
    """Record a new chunk before it is sent to nodes, so that garbage collection finds it after a crash."""
    _plan(chunk_id, length, now(), is_sealed)


def swap(plain: Plain, sealed: Sealed, copies: Copies, grace_us: int) -> bool:
    """Replace an unencrypted chunk by its encrypted form in all versions that use it. Return whether this was possible.

    If it was not, garbage collection deletes the new chunk. It is possible under these conditions:

    - Files still need the old chunk. All versions that use it have the same data key, and their drives are locked.
    - The new chunk was recorded less than the grace period ago. Later, its files could be deleted as unknown ones.
    - The new chunk has at least `copies.quorum` copies. It also has as many copies as are readable of the old chunk, or
      `copies.wanted` if that is less.

    Raises: MasterKeyMissing, KeyDamaged.
    """
    owners = {owner_id for *_, owner_id, _, _ in _named(plain.chunk_id)}
    tree.lock(owners)
    locked_chunks = {row[0]: row[1:] for row in _lock_chunks(plain.chunk_id, sealed.chunk_id)}
    # The new chunk has been unreferenced since `plan` recorded it, so that column tells when it was planned.
    _, planned_at = locked_chunks.get(sealed.chunk_id, (True, None))
    was_sealed, unreferenced_at = locked_chunks.get(plain.chunk_id, (True, None))
    if planned_at is None:
        return False
    # The copies are recorded even if the swap is refused, so that garbage collection can delete them.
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
        # The note makes the audit count these chunks soon, so that repair adds the missing copies.
        audit.note([plain.chunk_id, sealed.chunk_id])
    return True


def _plain_chunks() -> Any:
    return Chunk.select().where(PLAIN & Chunk.unreferenced_at.is_null())


def _plain_answers() -> Any:
    return Upload.select().where(NO_KEY & HAS_ANSWER)


def _sharers(version_id: str) -> list[_Sharer]:
    """Return a version and all versions that share chunks with it. Return none if it was deleted.

    Copying a file copies the references to all its chunks. So versions that share one chunk share all of them, except
    for those that were already deleted.
    """
    ids = {version_id, *_sharing(version_id)}
    found = _sharer_rows(sorted(ids))
    return [
        _Sharer(its_id, digest, wrapped_key, owner_id, owners_key, root_id != "")
        for its_id, digest, wrapped_key, owner_id, owners_key, root_id in found
    ]


def _owners_key(owner_id: str, owners_key: str, *, is_owned: bool) -> AccountKey:
    """Return an account's key. For a removed account, return a random key that is not stored, so nobody can use it."""
    return sealing.account_key(owner_id, owners_key) if is_owned else AccountKey(secrets.token_bytes(KEY_BYTES))


def _keys(chunk_ids: Sequence[str]) -> dict[str, tuple[int, bytes]]:
    """Return the position and the data key of each chunk, if both are the same in all versions that use the chunk.

    Other chunks are left out. `swap` would refuse them, and they would be encrypted and sent again and again.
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
            # One unreadable key must not stop the work on the others.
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
    """Record the copies of a new chunk, and return how many there are.

    Copies on removed nodes, and copies that the node was told to delete, are left out.
    """
    update_row(Chunk.chunk_id, sealed.chunk_id, checksum=sealed.checksum)
    stored = 0
    for node_id in sealed.node_ids:
        stored += _add_copy(sealed.chunk_id, node_id, now())
        _forget_stray(sealed.chunk_id, node_id)
    return stored


def _is_named_as(plain: Plain, owners: Iterable[str]) -> bool:
    """Return whether the encrypted chunk would suit every version that uses the plain one, and there is such a version.

    Each must have the chunk at the same position, use the same data key, and belong to one of the locked `owners`.
    """
    uses = _named(plain.chunk_id)
    for position, wrapped_key, owner_id, owners_key, root_id in uses:
        if position != plain.position or owner_id not in owners:
            return False
        # A removed account has no root folder. Its key is deleted, so nobody can read its data anyway.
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
