"""Read, change and lock files and folders by path. See `meta.webdav` for the errors raised."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.errors import NameTaken
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.transfers.downloads import OpenDownload
from cloudgrpc.gateway.meta.files import change_tokens
from cloudgrpc.gateway.meta.webdav import app_queries, path_lookup, read_operations, write_operations

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.attributes import FileAttributes
    from cloudgrpc.core.webdav.locks import LockOptions
    from cloudgrpc.gateway.actions.large_operations import LargeOperations
    from cloudgrpc.gateway.actions.visitors.access_check import DownloadAccessCheck
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import DriveLimits
    from cloudgrpc.gateway.meta.webdav.app_queries import ExtraResourceFields, WrittenEntry
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest, ResolvedDavPath
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource, ShownLock
    from cloudgrpc.gateway.meta.webdav.write_operations import DavDestination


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
        self, request: DavRequest, resolved: ResolvedDavPath, folder: DavResource, *, with_digests: bool
    ) -> AsyncIterator[list[DavResource]]:
        """Yield a folder's contents in pages, all from the same snapshot."""
        listing = await self._db.read(
            read_operations.list_members, request, resolved, folder.usage, with_digests=with_digests
        )
        for page in listing.pages():
            yield page

    async def add_extras(
        self, caller: Caller, resources: Sequence[DavResource], extra_fields: ExtraResourceFields
    ) -> None:
        has_team_fields = extra_fields.team_names or extra_fields.team_permissions
        needs_teams = has_team_fields and any(resource.team for resource in resources)
        if extra_fields.checksums or extra_fields.favourites or extra_fields.links or needs_teams:
            await self._db.read(app_queries.add_extras, caller, resources, extra_fields)

    async def describe_written(self, caller: Caller, entry_id: str) -> WrittenEntry:
        return await self._db.quick_read(app_queries.describe_written, caller, entry_id)

    async def find_id_by_number(self, caller: Caller, number: int) -> str:
        return await self._db.quick_read(app_queries.find_id_by_number, caller, number)

    async def find_id_by_path(self, request: DavRequest) -> str:
        return (await self._db.read(path_lookup.locate, request.caller, request.names)).require_existing().entry_id

    async def find_by_ids(self, caller: Caller, entry_ids: Sequence[str]) -> list[DavResource]:
        return await self._db.read(app_queries.find_by_ids, caller, entry_ids)

    async def shares(self, caller: Caller) -> list[DavResource]:
        """Return the items shared with the user."""
        return await self.find_by_ids(
            caller, [share.entry_id for share in await self._db.read(change_tokens.list_received_shares, caller)]
        )

    async def open(self, request: DavRequest) -> OpenDownload | None:
        """Return a file that is ready to send, or None for a folder. Raises: also anything `DownloadAccessCheck.admit`
        raises.
        """
        read = self._db.quick_read if request.is_cheap else self._db.read
        content = await read(read_operations.read_content, request)
        if content is None:
            return None
        file, chunks = content
        payer = await self._access_check.admit(request.caller, file)
        return OpenDownload(request.caller, file, 0, file.size_bytes, payer, chunks[0] if chunks else None)

    async def make_folder(self, request: DavRequest, attributes: FileAttributes) -> WrittenEntry:
        # rclone tries to create the folder before every upload. Check for an existing folder with a read first, so that
        # the response doesn't wait for other commits.
        read = self._db.quick_read if request.is_cheap else self._db.read
        resolved = await read(path_lookup.locate, request.caller, request.names)
        if resolved.exists and not resolved.has_different_encoding:
            raise NameTaken(name=resolved.path)
        return await self._db.run(write_operations.make_folder, request, attributes, self._limits)

    async def reserve(self, request: DavRequest, mime_type: str) -> tuple[str, bool]:
        return await self._db.run(write_operations.reserve, request, mime_type, self._limits)

    async def delete(self, request: DavRequest, *, is_retry: bool) -> None:
        """Move an entry to the trash. See `write_operations.delete` for `is_retry`."""
        await self._db.run(write_operations.delete, request, self._limits, is_retry=is_retry)

    async def copy(self, request: DavRequest, destination: DavDestination) -> bool:
        return await self._copy_or_move(write_operations.copy, request, destination)

    async def move(self, request: DavRequest, destination: DavDestination) -> bool:
        return await self._copy_or_move(write_operations.move, request, destination)

    async def _copy_or_move(
        self,
        change: Callable[[DavRequest, DavDestination, DriveLimits], bool],
        request: DavRequest,
        destination: DavDestination,
    ) -> bool:
        charge = await self._db.read(write_operations.calculate_charge, request, destination)
        with self._access_check.charge_for_copy(charge):
            return await self._large_operations.run_copying(
                lambda draft: change(request, replace(destination, draft=draft), self._limits)
            )

    async def patch(
        self, request: DavRequest, dead: Mapping[str, str | None], modified_ns: int | None, is_favourite: bool | None
    ) -> None:
        await self._db.run(write_operations.patch, request, dead, modified_ns, is_favourite)

    async def lock(self, request: DavRequest, options: LockOptions, mime_type: str) -> tuple[ShownLock, bool]:
        return await self._db.run(write_operations.lock, request, options, mime_type, self._limits)

    async def refresh(self, request: DavRequest, seconds: int) -> ShownLock:
        return await self._db.run(write_operations.refresh, request, seconds)

    async def unlock(self, request: DavRequest, token: str) -> None:
        await self._db.run(write_operations.unlock, request, token)
