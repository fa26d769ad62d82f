"""Read, change and lock files and folders by path. See `meta.webdav` for the errors raised."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_from_settings
from cloudgrpc.actions.transfers.downloads import OpenDownload
from cloudgrpc.errors import NameTaken
from cloudgrpc.meta.files import change_tokens
from cloudgrpc.meta.webdav import app_queries, path_lookup, read_operations, write_operations

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from cloudgrpc.actions.large_operations import LargeOperations
    from cloudgrpc.actions.visitors.access_check import DownloadAccessCheck
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.attributes import FileAttributes
    from cloudgrpc.core.webdav.locks import LockOptions
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import DriveLimits
    from cloudgrpc.meta.webdav.app_queries import ExtraResourceFields, WrittenEntry
    from cloudgrpc.meta.webdav.path_lookup import DavRequest, ResolvedDavPath
    from cloudgrpc.meta.webdav.read_operations import DavResource, ShownLock
    from cloudgrpc.meta.webdav.write_operations import DavDestination


class DavResources:
    def __init__(
        self, database: Database, settings: Drive, access_check: DownloadAccessCheck, large_operations: LargeOperations
    ) -> None:
        self._db = database
        self._access_check = access_check
        self._large_operations = large_operations
        self._limits = limits_from_settings(settings)

    async def find(
        self, request: DavRequest, *, with_usage: bool, with_checksums: bool = False
    ) -> tuple[ResolvedDavPath, DavResource]:
        read = self._db.quick_read if request.is_cheap else self._db.read
        return await read(read_operations.find, request, with_usage=with_usage, with_checksums=with_checksums)

    async def list_members(
        self, request: DavRequest, place: ResolvedDavPath, folder: DavResource, *, with_digests: bool
    ) -> AsyncIterator[list[DavResource]]:
        """Yield a folder's contents in pages, all from the same snapshot."""
        listing = await self._db.read(
            read_operations.list_members, request, place, folder.usage, with_digests=with_digests
        )
        for page in listing.pages():
            yield page

    async def add_extras(self, person: Caller, resources: Sequence[DavResource], wanted: ExtraResourceFields) -> None:
        if wanted.checksums or wanted.favourites or wanted.links:
            await self._db.read(app_queries.add_extras, person, resources, wanted)

    async def describe_written(self, person: Caller, entry_id: str) -> WrittenEntry:
        return await self._db.quick_read(app_queries.describe_written, person, entry_id)

    async def find_id_by_number(self, person: Caller, number: int) -> str:
        return await self._db.quick_read(app_queries.find_id_by_number, person, number)

    async def find_id_by_path(self, request: DavRequest) -> str:
        return (await self._db.read(path_lookup.locate, request.person, request.names)).require_existing().entry_id

    async def find_by_ids(self, person: Caller, entry_ids: Sequence[str]) -> list[DavResource]:
        return await self._db.read(app_queries.find_by_ids, person, entry_ids)

    async def shares(self, person: Caller) -> list[DavResource]:
        """Return the items shared with the user."""
        return await self.find_by_ids(
            person, [share.entry_id for share in await self._db.read(change_tokens.list_received_shares, person)]
        )

    async def open(self, request: DavRequest) -> OpenDownload | None:
        """Return a file that is ready to send, or None for a folder. Raises: also anything `DownloadAccessCheck.admit`
        raises.
        """
        read = self._db.quick_read if request.is_cheap else self._db.read
        content = await read(read_operations.read_content, request)
        if content is None:
            return None
        file, pieces = content
        payer = await self._access_check.admit(request.person, file)
        return OpenDownload(request.person, file, 0, file.size_bytes, payer, pieces[0] if pieces else None)

    async def make_folder(self, request: DavRequest, attributes: FileAttributes) -> WrittenEntry:
        # rclone tries to create the folder before every upload. Check for an existing folder with a read first, so that
        # the response doesn't wait for other commits.
        read = self._db.quick_read if request.is_cheap else self._db.read
        place = await read(path_lookup.locate, request.person, request.names)
        if place.exists and not place.has_different_encoding:
            raise NameTaken(name=place.path)
        return await self._db.run(write_operations.make_folder, request, attributes, self._limits)

    async def reserve(self, request: DavRequest, mime_type: str) -> tuple[str, bool]:
        return await self._db.run(write_operations.reserve, request, mime_type, self._limits)

    async def delete(self, request: DavRequest, *, is_retry: bool) -> None:
        """Move an entry to the trash.

        `is_retry` means that an upload to this path has just failed. In that case, rclone deletes the file and uploads
        it again.
        """
        await self._db.run(write_operations.delete, request, self._limits, is_retry=is_retry)

    async def copy(self, request: DavRequest, to: DavDestination) -> bool:
        return await self._copy_or_move(write_operations.copy, request, to)

    async def move(self, request: DavRequest, to: DavDestination) -> bool:
        return await self._copy_or_move(write_operations.move, request, to)

    async def _copy_or_move(
        self, change: Callable[[DavRequest, DavDestination, DriveLimits], bool], request: DavRequest, to: DavDestination
    ) -> bool:
        charge = await self._db.read(write_operations.calculate_charge, request, to)
        with self._access_check.charge_for_copy(charge):
            return await self._large_operations.run_copying(
                lambda draft: change(request, replace(to, draft=draft), self._limits)
            )

    async def patch(
        self, request: DavRequest, dead: Mapping[str, str | None], modified_ns: int | None, is_favourite: bool | None
    ) -> None:
        await self._db.run(write_operations.patch, request, dead, modified_ns, is_favourite)

    async def lock(self, request: DavRequest, terms: LockOptions, mime_type: str) -> tuple[ShownLock, bool]:
        return await self._db.run(write_operations.lock, request, terms, mime_type, self._limits)

    async def refresh(self, request: DavRequest, seconds: int) -> ShownLock:
        return await self._db.run(write_operations.refresh, request, seconds)

    async def unlock(self, request: DavRequest, token: str) -> None:
        await self._db.run(write_operations.unlock, request, token)
