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
from typing import TYPE_CHECKING

from peewee import SQL, Cast, ModelDelete, ModelInsert, ModelSelect, ModelUpdate, Select, Value, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.encryption.sealing import KEY_BYTES, TAG_BYTES, AccountKey, ContentCipher
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.photos.models import Thumbnail
from cloudgrpc.gateway.meta.prepared import update_row
from cloudgrpc.gateway.meta.replication import audit
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.s3.models import S3Upload
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# These conditions must be written exactly as in the partial indexes, or SQLite won't use the indexes.
NO_KEY = SQL("wrapped_key = ''")
HAS_DIGEST = SQL("digest <> ''")
PLAIN = SQL("NOT is_sealed")


@dataclass(frozen=True)
class EncryptionProgress:
    """Encryption progress: whether any data is left to encrypt, and whether the start event has been recorded."""

    is_left: bool
    is_begun: bool


@dataclass(frozen=True)
class UnencryptedChunk:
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
class UnencryptedChunkPage:
    """A page of unencrypted chunks, excluding those whose versions don't have a data key yet.

    The next page starts after the chunk ID `last`, which is "" on the last page.
    """

    chunks: list[UnencryptedChunk]
    last: str


@dataclass(frozen=True)
class EncryptedChunk:
    """A chunk's encrypted replacement, and the nodes that have confirmed storing it."""

    chunk_id: str
    checksum: str
    node_ids: tuple[str, ...]


@dataclass(frozen=True)
class CopyRequirement:
    """The target (`wanted`) and minimum (`quorum`) number of copies for a new chunk."""

    wanted: int
    quorum: int


@dataclass(frozen=True)
class _RelatedVersion:
    """A version that shares chunks with a given version, or the given version itself.

    `is_owned` means that its account still exists. `owners_key` is the account's wrapped key, or "" if it has none.
    """

    version_id: str
    digest: str
    s3_metadata: str
    wrapped_key: str
    owner_id: str
    owners_key: str
    is_owned: bool


def read_progress() -> EncryptionProgress:
    return EncryptionProgress(
        bool(find_keyless_versions("", 1) or find_keyless_uploads("", 1) or _has_plain_chunk()), _has_begun()
    )


def record_start() -> None:
    """Record that encryption of existing data has started, unless that's already recorded."""
    if Cluster.update(sealing_since_at=now()).where(Cluster.sealing_since_at.is_null()).execute():
        events.record(kinds.EncryptionStarted(), by="")


def record_completion() -> bool:
    """Record that everything is encrypted. Return False instead if unencrypted data remains."""
    if read_progress().is_left:
        return False
    if Cluster.update(sealing_since_at=None).where(Cluster.sealing_since_at.is_null(False)).execute():
        events.record(kinds.EncryptionFinished(), by="")
    return True


@prepared.rows(str)
def find_keyless_versions(after: str, limit: int) -> ModelSelect[Version]:
    """Return the sorted IDs of versions without a data key, starting after `after`."""
    query = Version.select(Version.version_id).where(NO_KEY, Version.version_id > after)
    return query.order_by(Version.version_id).limit(limit)


def assign_data_key(version_id: str) -> int:
    """Assign a single data key to a version and all versions that share its chunks.

    Return the number of versions that didn't have a key. Return 0 if the version has been deleted, or if another owner
    got a copy of the file before all the drives were locked, in which case the caller retries later. Raises:
    MasterKeyMissing, KeyDamaged.
    """
    owners = {related_version.owner_id for related_version in _find_sharers(version_id)}
    tree.lock(owners)
    related_versions = _find_sharers(version_id)
    if not {related_version.owner_id for related_version in related_versions} <= owners:
        return 0
    # If one of the versions already has a data key that can be unwrapped, the others must get the same one.
    keyed = next(
        (
            related_version
            for related_version in related_versions
            if related_version.wrapped_key and related_version.is_owned
        ),
        None,
    )
    data_key = sealing.unwrap_data_key(keyed.owners_key, keyed.wrapped_key) if keyed else secrets.token_bytes(KEY_BYTES)
    keys: dict[str, AccountKey] = {}
    assigned = 0
    for related_version in related_versions:
        if related_version.wrapped_key:
            continue
        if related_version.owner_id not in keys:
            keys[related_version.owner_id] = _get_owner_key(
                related_version.owner_id, related_version.owners_key, is_owned=related_version.is_owned
            )
        wrapped = keys[related_version.owner_id].wrap(data_key)
        cipher = ContentCipher(data_key)
        digest = cipher.encrypt_digest(related_version.digest)
        s3_metadata = sealing.encrypt_digest(cipher, related_version.s3_metadata)
        assigned += _set_version_key(related_version.version_id, wrapped, digest, s3_metadata)
        # Delete the thumbnail, because it isn't encrypted.
        drop_thumbnail(related_version.version_id)
    return assigned


@prepared.rows(str)
def find_keyless_uploads(after: str, limit: int) -> ModelSelect[Upload]:
    """Return the sorted IDs of finished uploads with an unencrypted digest, starting after `after`."""
    query = _plain_uploads().select(Upload.upload_id)
    return query.where(Upload.upload_id > after).order_by(Upload.upload_id).limit(limit)


def encrypt_upload_digest(upload_id: str) -> int:
    """Encrypt the digest in a finished upload's record. Return 1, or 0 if the record has been deleted.

    The record is used to respond when a client retries its commit. It gets its own data key, wrapped with the owner's
    key.

    Raises: MasterKeyMissing, KeyDamaged.
    """
    row = _get_plain_upload(upload_id)
    if row is None:
        return 0
    digest, owner_id, owners_key, root_id = row
    data_key = secrets.token_bytes(KEY_BYTES)
    key = _get_owner_key(owner_id, owners_key, is_owned=root_id != "")
    cipher = ContentCipher(data_key)
    changed = _set_upload_key(upload_id, wrapped_key=key.wrap(data_key), digest=cipher.encrypt_digest(digest))
    # An S3 upload's metadata is read with the same key.
    if changed and (s3_upload := S3Upload.get_or_none(S3Upload.upload == upload_id)):
        s3_upload.s3_metadata = sealing.encrypt_digest(cipher, s3_upload.s3_metadata)
        s3_upload.save(only=s3_upload.dirty_fields)
    return changed


def list_chunks(after: str, limit: int) -> UnencryptedChunkPage:
    """Return the next page of unencrypted chunks that files still use, sorted by ID.

    Each chunk includes the position and data key to encrypt it with. A chunk is skipped while its versions have no key,
    or disagree on the position or the key.
    """
    query = _plain_chunks().select(Chunk.chunk_id, Chunk.length, Chunk.checksum).where(Chunk.chunk_id > after)
    chunk_rows = rows(query.order_by(Chunk.chunk_id).limit(limit))
    ids = [chunk_id for chunk_id, *_ in chunk_rows]
    keys = _find_chunk_keys(ids)
    holders = _find_holders(ids)
    return UnencryptedChunkPage(
        [
            UnencryptedChunk(
                chunk_id, length, checksum, keys[chunk_id][0], holders.get(chunk_id, ()), keys[chunk_id][1]
            )
            for chunk_id, length, checksum in chunk_rows
            if chunk_id in keys
        ],
        ids[-1] if len(ids) == limit else "",
    )


def plan_chunk(chunk_id: str, length: int, *, is_sealed: bool = True) -> None:
    """Record a new chunk before sending it to nodes, so garbage collection can find it after a crash."""
    _insert_planned_chunk(chunk_id, length, now(), is_sealed)


def swap_chunk(
    unencrypted: UnencryptedChunk, encrypted: EncryptedChunk, requirement: CopyRequirement, grace_us: int
) -> bool:
    """Replace an unencrypted chunk with its encrypted form in every version that uses it.

    Return whether the swap succeeded. If it didn't, garbage collection deletes the new chunk. All of these must be
    true:

    - Files still use the old chunk. All versions that use it have the same data key, and their drives are locked.
    - The new chunk was recorded within the grace period. After that, its files could be deleted as unknown.
    - The new chunk has at least `requirement.quorum` copies. It also has as many copies as the old chunk has readable
      ones, or `requirement.wanted` if that's lower.

    Raises: MasterKeyMissing, KeyDamaged.
    """
    owners = {owner_id for *_, owner_id, _, _ in _find_chunk_references(unencrypted.chunk_id)}
    tree.lock(owners)
    locked_chunks = {row[0]: row[1:] for row in _lock_chunks(unencrypted.chunk_id, encrypted.chunk_id)}
    # The new chunk has been unreferenced ever since `plan_chunk` recorded it, so `unreferenced_at` is the time it was
    # planned.
    _, planned_at = locked_chunks.get(encrypted.chunk_id, (True, None))
    was_sealed, unreferenced_at = locked_chunks.get(unencrypted.chunk_id, (True, None))
    if planned_at is None:
        return False
    # Record the copies even if the swap is rejected, so that garbage collection can delete them.
    stored = record_copies(encrypted)
    if was_sealed or unreferenced_at is not None or now() - planned_at >= grace_us:
        return False
    readable = _count_readable_copies(unencrypted.chunk_id)
    if stored < max(requirement.quorum, min(requirement.wanted, readable)) or not _fits_all_versions(
        unencrypted, owners
    ):
        return False
    _replace_chunk_id(old_id=unencrypted.chunk_id, new_id=encrypted.chunk_id)
    update_row(Chunk.chunk_id, encrypted.chunk_id, unreferenced_at=None)
    update_row(Chunk.chunk_id, unencrypted.chunk_id, unreferenced_at=now())
    if stored < requirement.wanted:
        # Have the audit count these chunks soon, so that repair adds the missing copies.
        audit.request_recount([unencrypted.chunk_id, encrypted.chunk_id])
    return True


def _plain_chunks() -> ModelSelect[Chunk]:
    return Chunk.select().where(PLAIN & Chunk.unreferenced_at.is_null())


def _plain_uploads() -> ModelSelect[Upload]:
    return Upload.select().where(NO_KEY & HAS_DIGEST)


def _find_sharers(version_id: str) -> list[_RelatedVersion]:
    """Return a version and all versions that share its chunks, or nothing if it has been deleted.

    Copying a file copies the references to all its chunks, so versions that share one chunk share all of them, apart
    from any that have already been deleted.
    """
    ids = {version_id, *_find_sharer_ids(version_id)}
    version_rows = _list_sharer_rows(sorted(ids))
    return [
        _RelatedVersion(sharer_id, digest, s3_metadata, wrapped_key, owner_id, owners_key, root_id != "")
        for sharer_id, digest, s3_metadata, wrapped_key, owner_id, owners_key, root_id in version_rows
    ]


def _get_owner_key(owner_id: str, owners_key: str, *, is_owned: bool) -> AccountKey:
    """Return an account's key, or for a removed account, a throwaway random key that no one can use."""
    return sealing.account_key(owner_id, owners_key) if is_owned else AccountKey(secrets.token_bytes(KEY_BYTES))


def _find_chunk_keys(chunk_ids: Sequence[str]) -> dict[str, tuple[int, bytes]]:
    """Return each chunk's position and data key, provided that all versions using the chunk agree on both.

    Other chunks are omitted, because `swap_chunk` would reject them and they'd be encrypted and sent over and over.
    """
    query = (
        Extent.select(Extent.chunk, Extent.position, Account.wrapped_key, Version.wrapped_key)
        .join(Version)
        .join(Entry)
        .join(Account)
        .where(Extent.chunk.in_(list(chunk_ids)) & (Account.root_id != ""))
    )
    keys_by_chunk: dict[str, set[tuple[int, bytes] | None]] = {}
    for chunk_id, position, owners_key, wrapped in rows(query):
        key = None
        if wrapped:
            # One unreadable key must not block the other chunks.
            with suppress(MasterKeyMissing, KeyDamaged):
                key = position, sealing.unwrap_data_key(owners_key, wrapped)
        keys_by_chunk.setdefault(chunk_id, set()).add(key)
    return {chunk_id: key for chunk_id, keys in keys_by_chunk.items() if len(keys) == 1 for key in keys if key}


def _find_holders(chunk_ids: Sequence[str]) -> dict[str, tuple[str, ...]]:
    good = Copy.select(Copy.chunk, Copy.node).where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state == "good"))
    holders: dict[str, tuple[str, ...]] = {}
    for chunk_id, node_id in rows(good):
        holders[chunk_id] = (*holders.get(chunk_id, ()), node_id)
    return holders


def record_copies(encrypted: EncryptedChunk) -> int:
    """Record the copies of a new chunk, and return how many were recorded.

    Skip copies on removed nodes, and copies that a node has been told to delete.
    """
    update_row(Chunk.chunk_id, encrypted.chunk_id, checksum=encrypted.checksum)
    stored = 0
    for node_id in encrypted.node_ids:
        stored += _add_copy(encrypted.chunk_id, node_id, now())
        _delete_stray(encrypted.chunk_id, node_id)
    return stored


def _fits_all_versions(unencrypted: UnencryptedChunk, owners: Iterable[str]) -> bool:
    """Return whether the chunk is in use and its encrypted form would fit every version that uses it.

    Each version must have the chunk at the same position, use the same data key, and belong to one of the locked
    `owners`.
    """
    references = _find_chunk_references(unencrypted.chunk_id)
    for position, wrapped_key, owner_id, owners_key, root_id in references:
        if position != unencrypted.position or owner_id not in owners:
            return False
        # A removed account has no root folder. Its key has been deleted, so no one can read its data anyway.
        if not root_id:
            continue
        if wrapped_key == "" or sealing.unwrap_data_key(owners_key, wrapped_key) != unencrypted.data_key:
            return False
    return bool(references)


@prepared.rows(str)
def _find_sharer_ids(version_id: str) -> ModelSelect[Extent]:
    other = Extent.alias()
    return (
        Extent.select(other.version)
        .distinct()
        .join(other, on=(other.chunk == Extent.chunk))
        .where(Extent.version == version_id)
    )


@prepared.change
def _add_copy(chunk_id: str, node_id: str, moment: int) -> ModelInsert:
    marked_for_deletion = Stray.select().where(
        (Stray.node == Node.node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null(False)
    )
    source = Node.select(chunk_id, Node.node_id, Value("good"), Cast(moment, "BIGINT"))
    return Copy.insert_from(
        source.where((Node.node_id == node_id) & ~fn.EXISTS(marked_for_deletion)),
        [Copy.chunk, Copy.node, Copy.state, Copy.created_at],
    )


@prepared.rows(tuple[str, str, str, str, str, str, str])
def _list_sharer_rows(ids: Sequence[str]) -> ModelSelect[Version]:
    return (
        Version.select(
            Version.version_id,
            Version.digest,
            Version.s3_metadata,
            Version.wrapped_key,
            Entry.account,
            Account.wrapped_key,
            Account.root_id,
        )
        .join(Entry)
        .join(Account)
        .where(Version.version_id.in_(ids))
    )


@prepared.change
def _set_version_key(version_id: str, wrapped_key: str, digest: str, s3_metadata: str) -> ModelUpdate:
    query = Version.update(wrapped_key=wrapped_key, digest=digest, checksums="", s3_metadata=s3_metadata)
    return query.where((Version.version_id == version_id) & (Version.wrapped_key == ""))


@prepared.change
def drop_thumbnail(version_id: str) -> ModelDelete:
    return Thumbnail.delete().where(Thumbnail.version == version_id)


@prepared.row(tuple[str, str, str, str])
def _get_plain_upload(upload_id: str) -> ModelSelect[Upload]:
    return (
        Upload.select(Upload.digest, Upload.account, Account.wrapped_key, Account.root_id)
        .join(Account, on=(Account.account_id == Upload.account))
        .where((Upload.upload_id == upload_id) & (Upload.wrapped_key == "") & (Upload.digest != ""))
    )


@prepared.change
def _set_upload_key(upload_id: str, wrapped_key: str, digest: str) -> ModelUpdate:
    query = Upload.update(wrapped_key=wrapped_key, digest=digest)
    return query.where((Upload.upload_id == upload_id) & (Upload.wrapped_key == ""))


@prepared.change
def _insert_planned_chunk(chunk_id: str, length: int, moment: int, is_sealed: bool) -> ModelInsert:
    return Chunk.insert(
        chunk_id=chunk_id, length=length, checksum="", created_at=moment, unreferenced_at=moment, is_sealed=is_sealed
    )


@prepared.rows(tuple[int, str, str, str, str])
def _find_chunk_references(chunk_id: str) -> ModelSelect[Extent]:
    query = Extent.select(Extent.position, Version.wrapped_key, Entry.account, Account.wrapped_key, Account.root_id)
    return query.join(Version).join(Entry).join(Account).where(Extent.chunk == chunk_id)


@prepared.rows(tuple[str, int, int | None])
def _lock_chunks(old_id: str, new_id: str) -> Select:
    query = Chunk.select(Chunk.chunk_id, Chunk.is_sealed, Chunk.unreferenced_at)
    return locked(query.where(Chunk.chunk_id.in_([old_id, new_id])).order_by(Chunk.chunk_id))


@prepared.change
def _delete_stray(chunk_id: str, node_id: str) -> ModelDelete:
    return Stray.delete().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null())


@prepared.number
def _count_readable_copies(chunk_id: str) -> ModelSelect[Copy]:
    query = Copy.select(fn.COUNT(Copy.node)).join(Node)
    return query.where((Copy.chunk == chunk_id) & (Copy.state == "good") & Node.is_online)


@prepared.change
def _replace_chunk_id(old_id: str, new_id: str) -> ModelUpdate:
    return Extent.update(chunk=new_id).where(Extent.chunk == old_id)


@prepared.exists
def _has_plain_chunk() -> ModelSelect[Chunk]:
    return _plain_chunks().select(Chunk.chunk_id).where(Chunk.chunk_id > "").limit(1)


@prepared.exists
def _has_begun() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.cluster_id).where(Cluster.sealing_since_at.is_null(False))
