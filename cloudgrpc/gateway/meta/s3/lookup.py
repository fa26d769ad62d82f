"""Find buckets and objects.

A drive treats both Unicode spellings of "café" as one name, but to S3 they're different keys. So only the spelling that
is stored matches here.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.s3 import keys, metadata
from cloudgrpc.core.transfers.preconditions import NO_PRECONDITIONS, DateHistory, Preconditions, Validators
from cloudgrpc.errors import KeyDamaged, S3Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import chunk_lists, dates, files, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.s3.metadata import ObjectMetadata
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry


@dataclass(frozen=True)
class ObjectRequest:
    """The caller, object and conditions of an S3 request."""

    caller: Caller
    bucket: str
    key: str
    conditions: Preconditions = NO_PRECONDITIONS
    # For a deletion: whether DuckDB sent it, and whether its upload to the object has just failed at this gateway.
    is_by_duckdb: bool = False
    has_upload_failed: bool = False

    @property
    def path(self) -> str:
        return f"/{self.bucket}/{self.key}"

    def build_missing_error(self) -> S3Missing:
        return S3Missing(s3_code="NoSuchKey", reason="The object doesn't exist.")


@dataclass(frozen=True)
class StoredObject:
    """A file's newest version or a folder's marker, as S3 describes it."""

    # For a marker, the folder's ID.
    version_id: str
    size_bytes: int
    # When it was stored. Clients compare this with their own files' times to decide what to upload.
    modified_at: int
    metadata: ObjectMetadata

    @property
    def etags(self) -> tuple[str, ...]:
        """The ETag, followed by the other forms that conditions may use.

        A file from another protocol has an opaque ETag until its MD5 is known. S3 also accepts tags without quotes.
        """
        bare = self.metadata.etag, metadata.make_opaque_etag(self.version_id)
        return (*(f'"{tag}"' for tag in bare), *bare)

    @property
    def validators(self) -> Validators:
        return Validators(self.etags, self.modified_at // 10**6)


@dataclass(frozen=True)
class ReadableObject:
    stored: StoredObject
    validators: Validators
    file: File
    first_chunk: VersionChunk | None


@dataclass(slots=True)
class _VersionRow:
    entry_id: str
    version_id: str
    size_bytes: int
    modified_at: int
    modified_ns: int | None
    checksums: str
    s3_metadata: str
    wrapped_key: str
    owners_key: str


def find_child(folder: AccessibleEntry, name: str) -> AccessibleEntry | None:
    child = tree.resolve_own_child(folder, name) if folder.is_folder and keys.may_exist(name) else None
    return child if child and child.name == name else None


def find_bucket(caller: Caller, name: str) -> AccessibleEntry:
    """Raises: S3Missing."""
    bucket = find_child(tree.resolve_folder(caller, ""), name)
    if bucket is None or not bucket.is_folder:
        raise S3Missing(s3_code="NoSuchBucket", reason="The bucket doesn't exist.")
    return bucket


def find_below(folder: AccessibleEntry, key: str) -> AccessibleEntry | None:
    """Return the file with this key or, if the key is "" or ends in a slash, the folder."""
    *folder_names, file_name = key.split("/")
    entry = folder
    for name in [*folder_names, file_name] if file_name else folder_names:
        child = find_child(entry, name)
        if child is None:
            return None
        entry = child
    return None if entry.is_folder == bool(file_name) else entry


def find_entry(request: ObjectRequest) -> AccessibleEntry:
    """Return the file or folder that a key names. Raises: S3Missing."""
    entry = find_below(find_bucket(request.caller, request.bucket), request.key)
    if entry is None:
        raise request.build_missing_error()
    return entry


def find_file(request: ObjectRequest) -> AccessibleEntry:
    """Raises: S3Missing."""
    entry = find_entry(request)
    if entry.is_folder:
        raise request.build_missing_error()
    return entry


def find_marker(request: ObjectRequest) -> StoredObject:
    """Return the object whose key ends in a slash. Raises: S3Missing."""
    marker = describe_marker(find_entry(request))
    if marker is None:
        raise request.build_missing_error()
    return marker


def open_file(request: ObjectRequest) -> ReadableObject:
    """Look up an object and the start of its content. Raises: S3Missing, KeyDamaged, MasterKeyMissing."""
    entry = find_file(request)
    file = files.get_readable(entry, request.caller)
    stored = describe(entry)
    chunks = chunk_lists.list_chunks(file.version_id, after=-1, limit=1, cipher=file.seal)
    return ReadableObject(stored, get_validators(request, entry, stored), file, chunks[0] if chunks else None)


def get_validators(request: ObjectRequest, file: AccessibleEntry, stored: StoredObject) -> Validators:
    """Dates are compared with the object's own, unless it had other content earlier in the same second."""
    current = stored.validators
    if not request.conditions.has_dates:
        return current
    other_dates_s = dates.get_history(request.caller, files.get_readable(file, request.caller)).other_dates_s
    return replace(current, history=DateHistory(other_dates_s & {current.modified_s}))


def describe(file: AccessibleEntry) -> StoredObject:
    (stored,) = describe_all([file.entry_id]).values()
    return stored


def describe_all(file_ids: Sequence[str]) -> dict[str, StoredObject]:
    """Describe files without reading their content, keyed by file ID. Raises: MasterKeyMissing."""
    return {row.entry_id: _to_object(row) for row in _select_newest(file_ids)}


def describe_marker(folder: AccessibleEntry) -> StoredObject | None:
    return describe_markers([folder.entry_id]).get(folder.entry_id)


def describe_markers(folder_ids: Sequence[str]) -> dict[str, StoredObject]:
    """Describe the markers of those folders that have one, keyed by folder ID."""
    return {
        folder_id: StoredObject(folder_id, 0, created_at, metadata.describe_marker(_decrypt_marker_headers(encrypted)))
        for folder_id, created_at, encrypted in _select_markers(folder_ids)
    }


def _decrypt_marker_headers(encrypted: str) -> dict[str, str]:
    # If the server's digest key has been replaced, the folder must still be listed.
    with suppress(KeyDamaged):
        if encrypted:
            return metadata.decode(sealing.get_spare_cipher().decrypt_digest(encrypted)).headers
    return {}


def _to_object(row: _VersionRow) -> StoredObject:
    text = sealing.decrypt_digest_or_empty(row.owners_key, row.wrapped_key, row.s3_metadata or row.checksums)
    if row.s3_metadata and text:
        described = metadata.decode(text)
    else:
        described = metadata.describe_other_file(row.version_id, text, row.modified_ns)
    return StoredObject(row.version_id, row.size_bytes, row.modified_at, described)


@prepared.rows(tuple[str, int, str])
def _select_markers(ids: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.created_at, Entry.s3_metadata)
    return query.where(Entry.entry_id.in_(ids), Entry.has_s3_marker)


@prepared.rows(_VersionRow)
def _select_newest(ids: Sequence[str]) -> ModelSelect[Entry]:
    return (
        Entry.select(
            Entry.entry_id,
            Version.version_id,
            Version.size_bytes,
            Entry.modified_at,
            Version.modified_ns,
            Version.checksums,
            Version.s3_metadata,
            Version.wrapped_key,
            sealing.owner_key_subquery(Entry.account).alias("owners_key"),
        )
        .join(Version, on=(Version.version_id == Entry.version_id))
        .where(Entry.entry_id.in_(ids))
    )
