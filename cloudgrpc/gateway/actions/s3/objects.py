"""Read, store, copy, list and delete buckets and objects. See `meta.s3` for the errors raised."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.common.system import clock
from cloudgrpc.errors import Missing, S3Conflict, S3RequestInvalid, UploadEnded
from cloudgrpc.gateway.actions.s3 import content as incoming
from cloudgrpc.gateway.actions.transfers.downloads import OpenDownload
from cloudgrpc.gateway.actions.transfers.path_writer import IncomingFile
from cloudgrpc.gateway.meta.links.access_check import PlayerPrincipal
from cloudgrpc.gateway.meta.s3 import listing, lookup, targets, write_operations
from cloudgrpc.gateway.meta.s3.lookup import StoredObject
from cloudgrpc.gateway.meta.s3.write_operations import VersionChecksum

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.s3.listing import ListingPage, ListingQuery
    from cloudgrpc.core.s3.metadata import ObjectMetadata
    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.actions.backups.listing_guard import ListingGuard
    from cloudgrpc.gateway.actions.s3.content import IncomingContent
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.path_writer import PathWriter
    from cloudgrpc.gateway.actions.visitors.access_check import DownloadAccessCheck
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, DriveLimits
    from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest, ReadableObject
    from cloudgrpc.gateway.meta.s3.write_operations import ObjectCopy

# Other users' writes wait for each transaction of a batch deletion. A key takes about 0.2 ms of CPU time, or
# 1 ms with a backup key.
DELETIONS_PER_TRANSACTION = 50


class S3Objects:
    def __init__(
        self,
        database: Database,
        writer: PathWriter,
        downloads: Downloads,
        access_check: DownloadAccessCheck,
        listing_guard: ListingGuard,
        *,
        limits: DriveLimits,
    ) -> None:
        self._db = database
        self._writer = writer
        self._downloads = downloads
        self._access_check = access_check
        self._listing_guard = listing_guard
        self._limits = limits

    async def list_buckets(self, caller: Caller, query: ListingQuery) -> ListingPage[int]:
        """Raises: DatabaseUnchecked."""
        await self._listing_guard.check()
        return await self._db.read(listing.list_buckets, caller, query)

    async def list_objects(self, request: ObjectRequest, query: ListingQuery) -> ListingPage[StoredObject]:
        """List a bucket, unless the database may be outdated: a mirror deletes whatever a listing lacks.

        Raises: DatabaseUnchecked.
        """
        await self._listing_guard.check()
        return await self._db.read(listing.list_objects, request.caller, request.bucket, query)

    async def create_bucket(self, request: ObjectRequest) -> None:
        await self._db.run(write_operations.create_bucket, request, self._limits)

    async def delete_bucket(self, request: ObjectRequest) -> None:
        await self._db.run(write_operations.delete_bucket, request)

    async def find(self, request: ObjectRequest) -> AccessibleEntry:
        """Return the request's file or folder, or its bucket if it has no key."""
        return await self._db.quick_read(lookup.find_entry, request)

    async def find_marker(self, request: ObjectRequest) -> StoredObject:
        return await self._db.quick_read(lookup.find_marker, request)

    async def open(self, request: ObjectRequest, *, is_public: bool = False) -> tuple[ReadableObject, OpenDownload]:
        """`is_public` is for a presigned URL, whose holder is a visitor. Raises: also `ACCESS_ERRORS`."""
        # A date condition needs all of the file's versions.
        read = self._db.read if request.conditions.has_dates else self._db.quick_read
        found = await read(lookup.open_file, request)
        reader = PlayerPrincipal.from_caller(request.caller) if is_public else request.caller
        payer = await self._access_check.admit(reader, found.file)
        return found, OpenDownload(reader, found.file, 0, found.file.size_bytes, payer, found.first_chunk)

    async def put(self, request: ObjectRequest, content: IncomingContent, headers: Mapping[str, str]) -> ObjectMetadata:
        """Store an object and its headers together. Raises: also anything `PathWriter.write` raises."""

        def describe() -> ObjectMetadata:
            return replace(content.hashes.describe(), headers=dict(headers))

        if request.key.endswith("/") and not content.size_bytes:
            await content.expect_end()
            await self._db.run(write_operations.put_marker, request, headers, self._limits)
            return describe()
        read = self._db.read if request.conditions.has_dates else self._db.quick_read
        target = await read(targets.find, request)
        if target is None:
            target = await self._db.run(targets.prepare, request, self._limits)
        file = IncomingFile(
            content.size_bytes, content.read, target.describe_file(headers, lambda: describe().encode())
        )
        check_unlocked = partial(self._db.quick_read, targets.check_still_unlocked, request, target)
        try:
            await self._writer.write(target.write, file, check_unlocked, clock.monotonic())
        except (UploadEnded, Missing) as error:
            # Give the reason if the bucket has been deleted, or a condition no longer holds.
            if await self._db.read(targets.find, request) is None:
                # In S3, deleting a folder can't make an upload fail. Clients retry after this code.
                reason = "The object's folder was deleted during the upload. Upload the object again."
                raise S3Conflict(s3_code="ServiceUnavailable", reason=reason) from error
            raise
        return describe()

    async def copy(self, request: ObjectCopy) -> StoredObject:
        """Copy an object. Its content is only read if the copy needs a checksum that the source doesn't have."""
        request.check_changes_something()
        if request.source.key.endswith("/") or request.destination.key.endswith("/"):
            return await self._copy_marker(request)
        checksum = await self._find_checksum(request) if request.algorithm else None
        return await self._db.run(write_operations.copy, request, checksum, self._limits)

    async def delete(self, requests: Sequence[ObjectRequest]) -> list[CloudError | None]:
        """Move objects to the trash, and return each one's error, if any."""
        # A folder is only removed once it's empty, so its contents go first. Neighbours are deleted together.
        keys = [request.key for request in requests]
        order = sorted(range(len(keys)), key=lambda index: (-keys[index].rstrip("/").count("/"), keys[index]))
        outcomes: dict[int, CloudError | None] = {}
        for start in range(0, len(order), DELETIONS_PER_TRANSACTION):
            indexes = order[start : start + DELETIONS_PER_TRANSACTION]
            errors = await self._db.run(write_operations.delete_objects, [requests[index] for index in indexes])
            outcomes.update(zip(indexes, errors, strict=True))
        return [outcomes[index] for index in range(len(requests))]

    async def _copy_marker(self, request: ObjectCopy) -> StoredObject:
        """Copy to or from a folder's marker, by storing an empty object. The folder's contents aren't copied."""
        if request.source.key.endswith("/"):
            source = await self.find_marker(request.source)
            validators = source.validators
        else:
            found, _ = await self.open(request.source)
            source, validators = found.stored, found.validators
        write_operations.check_source(request.source, validators)
        if source.size_bytes:
            reason = "A key that ends in a slash is a folder, so you can only copy an empty object to it."
            raise S3RequestInvalid(s3_code="InvalidArgument", reason=reason)
        headers = source.metadata.headers if request.headers is None else request.headers
        described = await self.put(request.destination, incoming.make_empty(request.algorithm), headers)
        return StoredObject("", 0, clock.wall_us(), described)

    async def _find_checksum(self, request: ObjectCopy) -> VersionChecksum:
        found, _ = await self.open(request.source)
        described = found.stored.metadata
        if not described.has_full_checksum(request.algorithm):
            # Don't start on the slow step if the copy would be rejected.
            write_operations.check_source(request.source, found.validators)
            await self._db.read(targets.find, request.destination)
            whole = range(found.file.size_bytes)
            content = incoming.from_file(self._db, self._downloads, found.file, whole, request.algorithm)
            while await content.read():
                pass
            described = content.hashes.describe()
        return VersionChecksum(found.stored.version_id, described.checksum)
