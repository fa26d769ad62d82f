"""Define uploads, record their chunks, and abort them.

`upload_start` starts uploads, and `upload_commit` turns them into versions. After a crash, every file has either its
old content or its new content. The unfinished upload's chunks are deleted later.

Each chunk's ID is recorded before the chunk is sent to a node; this is called planning the chunk. `upload_start.begin`
plans the first few chunks, and each call to `record_progress` plans the next ones. As a result, every chunk on a node
has a row in the database. A chunk file without a row probably belongs to a different database.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.transfers.write_rules import FILE_RULES, WriteRules
from cloudgrpc.errors import CloudError, UploadEnded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import is_postgres, now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import reservations
from cloudgrpc.gateway.meta.transfers import upload_queries as queries
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from peewee import ModelDelete, ModelSelect

    from cloudgrpc.core.transfers.checksums import DeclaredChecksums
    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class UploadRequest:
    """A client's request to upload a file."""

    principal: Principal
    # "" means the root folder. If the parent is a file, that file gets a new version.
    parent_id: str
    name: str
    size_bytes: int
    mime_type: str
    # Empty if the client didn't provide a request ID.
    request_id: str
    # The version that must be the file's latest, both now and at commit time. 0 means that the file must not exist.
    expected_version: int | None = None
    attributes: FileAttributes = NO_ATTRIBUTES
    # Only set when a visitor uploads the file through a public link.
    link_id: str = ""
    # See `saves.VersionWrite` for an explanation.
    only_if_changed: bool = False
    # The checksums that the content must match, or None if the client doesn't use checksums.
    stated_checksums: DeclaredChecksums | None = None
    # Whether the client is known not to ask for the file's MD5 afterwards.
    defer_md5: bool = False
    # Only for files that the server had already accepted on another timeline.
    ignores_quota: bool = False
    # Whether the commit creates the file's folder. `parent_id` is then one of its ancestors, where `name` may be taken.
    is_moved_on_commit: bool = False
    # Returns the text for `Version.s3_metadata`. Its checksums are only known once the content has arrived.
    get_s3_metadata: Callable[[], str] = str
    rules: WriteRules = FILE_RULES

    @property
    def stored_request_id(self) -> str:
        """The `request_id`, namespaced so that requests from different access keys can't collide."""
        key = self.principal.key
        return f"{key.key_id} {self.request_id}" if key and self.request_id else self.request_id


@dataclass(frozen=True)
class UploadResult:
    """The result of a committed upload."""

    file_id: str
    chunks_stored: int
    digest: str
    version: int
    # The number of the file's previous versions that were deleted because the upload didn't fit. 0 for a retry.
    dropped_versions: int = 0


@dataclass(frozen=True)
class UploadRow:
    """The upload columns returned by `select_rows`."""

    upload_id: str
    account_id: str
    actor_id: str
    link_id: str
    state: str
    parent_id: str
    name: str
    size_bytes: int
    request_id: str | None
    is_resumable: bool
    fingerprint: str
    created_at: int
    lease_until_at: int
    expected_version: int | None
    entry_id: str
    chunks_stored: int
    digest: str
    version: int
    wrapped_key: str
    owners_key: str
    credit_bytes: int
    next_slot: int | None
    announced_bytes: int
    refused_bytes: int

    def answer(self) -> UploadResult | None:
        """Return the upload's result, or None if it hasn't been committed."""
        if self.state != "committed":
            return None
        digest = sealing.decrypt_digest(self.owners_key, self.wrapped_key, self.digest)
        return UploadResult(self.entry_id, self.chunks_stored, digest, self.version)


@dataclass(frozen=True)
class PlannedChunk:
    """The ID of a chunk, recorded before the chunk is sent to nodes."""

    position: int
    chunk_id: str


@dataclass(frozen=True)
class StoredChunk:
    """A chunk that nodes have acknowledged."""

    chunk_id: str
    # The length of the content before encryption.
    length: int
    checksum: str
    node_ids: tuple[str, ...]
    # The number of bytes saved by compression.
    saved_bytes: int = 0


@dataclass(frozen=True)
class StoredUpload:
    """An upload whose chunks have all been stored on nodes."""

    upload_id: str
    # The final chunks, whose acknowledgements haven't been recorded yet. Most files have only one.
    stored: Sequence[StoredChunk]
    digest: str
    # The number of acknowledgements that each chunk needs.
    quorum: int
    # If not None, overrides the value given when the upload began.
    expected_version: int | None = None
    # See `saves.VersionWrite`.
    is_placeholder: bool = False
    # "" if the gateway hasn't computed the checksums.
    checksums: str = ""
    # See `Version.s3_metadata`.
    s3_metadata: str = ""
    rules: WriteRules = FILE_RULES
    # Who reported the digest, if the gateway didn't compute it.
    claimed_by: str = ""
    # The chunks of an existing version, if no data was sent. See `deduplication`.
    shared: Sequence[StoredChunk] = ()
    # "" for a random ID.
    version_id: str = ""
    # Set when an admin brings back an account's own files.
    allows_disabled_account: bool = False


def select_rows() -> ModelSelect[Upload]:
    """Return a query for the fields of `UploadRow`."""
    columns = [getattr(Upload, field.name) for field in fields(UploadRow) if field.name != "owners_key"]
    return Upload.select(*columns, sealing.owner_key_subquery(Upload.account).alias("owners_key"))


def capture_result[**P, T](work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T | CloudError:
    """Call `work` and return its result or its error, so that one upload can fail without failing the rest."""
    try:
        return work(*args, **kwargs)
    except CloudError as error:
        return error


def unwrap_single[T](outcomes: Sequence[T | CloudError]) -> T:
    """Return the result from a single-item list of outcomes, or raise it if it's an error."""
    (outcome,) = outcomes
    if isinstance(outcome, CloudError):
        raise outcome
    return outcome


def record_progress(
    upload_id: str, stored: Sequence[StoredChunk], planned: Sequence[PlannedChunk], lease_us: int
) -> None:
    """Record which nodes have the `stored` chunks and the IDs of the `planned` next ones, and renew the lease.

    If there are already chunks at the planned positions, the client is resending them. The old chunks become orphans
    and are deleted later.

    Raises: UploadEnded, including when one of the `stored` chunks has been replaced in this way.
    """
    timestamp = now()
    if not queries.renew_lease(upload_id, timestamp, lease_until_at=timestamp + lease_us):
        raise UploadEnded
    _write_acks(upload_id, stored)
    if planned:
        unused_chunks.discard(upload_id, planned[0].position, planned[-1].position)
    plan_chunks(upload_id, planned)


def abort(upload_id: str) -> bool:
    """Abort an open upload without creating a file. Return False if the upload wasn't open.

    The reserved quota is released. The chunks become orphans and are deleted later.
    """
    lock_drive(upload_id)
    upload = reservations.abort(upload_id)
    if upload is None:
        return False
    quota.unreserve(upload.account_id, upload.size_bytes)
    return True


def abort_all(upload_ids: Sequence[str], unsent_chunk_ids: Sequence[str] = ()) -> None:
    """Abort any of these uploads that are open, and delete the rows of chunks that were never sent to a node."""
    lock_drives(upload_ids)
    for upload_id in upload_ids:
        abort(upload_id)
    unused_chunks.delete_unsent(unsent_chunk_ids)


def find_expired(limit: int) -> list[str]:
    """Return open uploads whose lease has expired."""
    # A resumable upload only expires once the system time is confirmed to be correct. Any other expired upload is
    # useless, so its quota is released without waiting for that.
    return _list_expired(now(), confirmed_time=confirmed_now(), limit=limit)


def delete_old_records(age_us: int) -> None:
    """Delete the records of uploads that ended more than `age_us` ago, when no client will still retry."""
    _delete_ended(confirmed_now() - age_us)


def lock_drive(upload_id: str) -> None:
    lock_drives([upload_id])


def lock_drives(upload_ids: Sequence[str]) -> None:
    """Lock the uploads' drives. To avoid deadlocks, every change locks the drive before the upload's row."""
    # SQLite allows only one writer at a time, so it needs no locks.
    if is_postgres():
        tree.lock(queries.find_owner_ids(upload_ids))


def plan_chunks(upload_id: str, planned: Sequence[PlannedChunk]) -> None:
    """Record chunk IDs before the chunks are sent, so that every chunk on a node has a row even after a crash."""
    for chunk in planned:
        queries.insert_planned_chunk(upload_id, chunk.chunk_id, chunk.position)


def _write_acks(upload_id: str, stored: Sequence[StoredChunk]) -> None:
    """Record each chunk's length and checksum, and the nodes that acknowledged it.

    Raises: UploadEnded if a chunk no longer belongs to the upload.
    """
    for chunk in stored:
        was_updated = queries.fill(upload_id, chunk.chunk_id, chunk.length, chunk.checksum, chunk.saved_bytes)
        if not was_updated:
            raise UploadEnded
        for node_id in chunk.node_ids:
            queries.insert_ack(chunk.chunk_id, node_id)


@prepared.rows(str)
def _list_expired(system_time: int, confirmed_time: int, limit: int) -> ModelSelect[Upload]:
    """Select open uploads whose lease has expired.

    A resumable upload must also have expired by `confirmed_time`, so that a wrong clock can't discard its progress.
    """
    query = Upload.select(Upload.upload_id).where(Upload.state == "open", Upload.lease_until_at <= system_time)
    return query.where(~Upload.is_resumable | (Upload.lease_until_at <= confirmed_time)).limit(limit)


@prepared.change
def _delete_ended(before: int) -> ModelDelete:
    return Upload.delete().where(Upload.state.in_(("committed", "abandoned")), Upload.lease_until_at < before)
