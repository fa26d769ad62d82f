"""The queries that every upload runs, in the order they're used."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import ModelDelete, ModelInsert, ModelSelect, ModelUpdate, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk, UploadTail

if TYPE_CHECKING:
    from collections.abc import Sequence


@prepared.change
def insert_upload(
    *,
    upload_id: str,
    account: str,
    actor_id: str,
    parent_id: str,
    name: str,
    mime_type: str,
    size_bytes: int,
    request_id: str | None,
    lease_until_at: int,
    created_at: int,
    expected_version: int | None,
    is_resumable: bool,
    fingerprint: str,
    credit_bytes: int,
    entry_id: str | None,
    link_id: str,
    key_id: str,
    shell_id: str,
    modified_ns: int | None,
    creation_s: int | None,
    mode: int | None,
    link_target: str,
    only_if_changed: bool,
    wrapped_key: str,
) -> ModelInsert:
    return Upload.insert(state="open", **locals())


@prepared.change
def insert_planned_chunk(upload_id: str, chunk_id: str, position: int) -> ModelInsert:
    return UploadChunk.insert(chunk_id=chunk_id, upload=upload_id, position=position, length=None, checksum="")


@prepared.change
def renew_lease(upload_id: str, moment: int, lease_until_at: int) -> ModelUpdate:
    query = Upload.update(lease_until_at=lease_until_at)
    return query.where((Upload.upload_id == upload_id) & (Upload.state == "open") & (Upload.lease_until_at > moment))


@prepared.change
def fill(upload_id: str, chunk_id: str, length: int, checksum: str, saved_bytes: int) -> ModelUpdate:
    query = UploadChunk.update(length=length, checksum=checksum, saved_bytes=saved_bytes)
    return query.where((UploadChunk.chunk_id == chunk_id) & (UploadChunk.upload == upload_id))


@prepared.change
def insert_ack(chunk_id: str, node_id: str) -> ModelInsert:
    return Receipt.insert(chunk=chunk_id, node_id=node_id)


@prepared.rows(str)
def find_owner_ids(ids: Sequence[str]) -> ModelSelect[Upload]:
    return Upload.select(Upload.account).distinct().where(Upload.upload_id.in_(ids))


def count_chunk_acks() -> ModelSelect[Receipt]:
    """Return a query that counts a chunk's acknowledgements, ignoring those from removed nodes."""
    query = Receipt.select(fn.COUNT(Receipt.node_id)).join(Node, on=(Node.node_id == Receipt.node_id))
    return query.where(Receipt.chunk == UploadChunk.chunk_id)


@prepared.change
def insert_file(
    entry_id: str,
    account: str,
    parent: str,
    version_id: str,
    *,
    moment: int,
    name: str,
    name_key: str,
    sort_key: str,
    backup_folder_id: str,
) -> ModelInsert:
    values = {"entry_id": entry_id, "account": account, "parent": parent, "version_id": version_id}
    values |= {"name": name, "name_key": name_key, "sort_key": sort_key, "backup_folder_id": backup_folder_id}
    return Entry.insert(kind="file", created_at=moment, modified_at=moment, **values)


@prepared.number
def count_versions(entry_id: str) -> ModelSelect[Version]:
    return Version.select(fn.COUNT(Version.number)).where(Version.entry == entry_id)


@prepared.number
def get_next_version_number(entry_id: str) -> ModelSelect[Version]:
    return Version.select(fn.COALESCE(fn.MAX(Version.number), 0) + 1).where(Version.entry == entry_id)


@prepared.row(tuple[int | None, str, int])
def get_latest_mode(entry_id: str) -> ModelSelect[Version]:
    query = Version.select(Version.mode, Version.link_target, Version.is_foreign)
    return query.join(Entry, on=(Entry.version_id == Version.version_id)).where(Entry.entry_id == entry_id)


@prepared.change
def insert_chunk(
    chunk_id: str, length: int, checksum: str, saved_bytes: int, created_at: int, *, is_sealed: bool
) -> ModelInsert:
    return Chunk.insert(**locals())


@prepared.change
def insert_copy(chunk_id: str, node_id: str, moment: int) -> ModelInsert:
    return Copy.insert(chunk=chunk_id, node=node_id, state="good", created_at=moment)


@prepared.change
def insert_extent(version_id: str, position: int, chunk_id: str, length: int) -> ModelInsert:
    return Extent.insert(version=version_id, position=position, chunk=chunk_id, length=length)


@prepared.change
def delete_tail(upload_id: str) -> ModelDelete:
    return UploadTail.delete().where(UploadTail.upload == upload_id)


@prepared.deferred
def delete_upload_chunks(ids: Sequence[str]) -> ModelDelete:
    return UploadChunk.delete().where(UploadChunk.upload.in_(ids))


@prepared.deferred
def mark_committed(upload_id: str, entry_id: str, chunks_stored: int, digest: str, version: int) -> ModelUpdate:
    return Upload.update(
        state="committed", entry_id=entry_id, chunks_stored=chunks_stored, digest=digest, version=version
    ).where(Upload.upload_id == upload_id)
