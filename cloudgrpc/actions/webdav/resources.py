"""Read, change and lock files and folders by path. See `meta.webdav` for the errors raised."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.actions.transfers.downloads import Opened
from cloudgrpc.errors import NameTaken
from cloudgrpc.meta.files import stamps
from cloudgrpc.meta.webdav import app_reading, places, reading, writing

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from cloudgrpc.actions.large_operations import LargeOperations
    from cloudgrpc.actions.strangers.gate import Gate
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.attributes import Attributes
    from cloudgrpc.core.webdav.locks import LockTerms
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Limits
    from cloudgrpc.meta.webdav.app_reading import Extras, Written
    from cloudgrpc.meta.webdav.places import DavRequest, Place
    from cloudgrpc.meta.webdav.reading import Resource, ShownLock
    from cloudgrpc.meta.webdav.writing import Destination


class Resources:
    def __init__(self, database: Database, settings: Drive, gate: Gate, large_operations: LargeOperations) -> None:
        self._db = database
        self._gate = gate
        self._large_operations = large_operations
        self._limits = limits_of(settings)

    async def find(
        self, request: DavRequest, *, with_usage: bool, with_checksums: bool = False
    ) -> tuple[Place, Resource]:
        read = self._db.look if request.is_plain else self._db.read
        return await read(reading.find, request, with_usage=with_usage, with_checksums=with_checksums)

    async def members(
        self, request: DavRequest, place: Place, folder: Resource, *, with_digests: bool
    ) -> AsyncIterator[list[Resource]]:
        """Yield a folder's contents in pages, all from the same snapshot."""
        listing = await self._db.read(reading.members, request, place, folder.usage, with_digests=with_digests)
        for page in listing.pages():
            yield page

    async def add_extras(self, person: Caller, resources: Sequence[Resource], wanted: Extras) -> None:
        if wanted.checksums or wanted.favourites or wanted.links:
            await self._db.read(app_reading.add_extras, person, resources, wanted)

    async def written(self, person: Caller, entry_id: str) -> Written:
        return await self._db.look(app_reading.written, person, entry_id)

    async def id_by_number(self, person: Caller, number: int) -> str:
        return await self._db.look(app_reading.id_by_number, person, number)

    async def id_at(self, request: DavRequest) -> str:
        return (await self._db.read(places.locate, request.person, request.names)).existing().entry_id

    async def by_ids(self, person: Caller, entry_ids: Sequence[str]) -> list[Resource]:
        return await self._db.read(app_reading.by_ids, person, entry_ids)

    async def shares(self, person: Caller) -> list[Resource]:
        """Return the items shared with the user."""
        return await self.by_ids(person, [one.entry_id for one in await self._db.read(stamps.received, person)])

    async def open(self, request: DavRequest) -> Opened | None:
        """Return a file that is ready to send, or None for a folder. Raises: also anything `Gate.admit` raises."""
        read = self._db.look if request.is_plain else self._db.read
        found = await read(reading.content, request)
        if found is None:
            return None
        file, pieces = found
        payer = await self._gate.admit(request.person, file)
        return Opened(request.person, file, 0, file.size_bytes, payer, pieces[0] if pieces else None)

    async def make_folder(self, request: DavRequest, attributes: Attributes) -> Written:
        # rclone requests the folder before every upload, so this response shouldn't wait for other commits.
        read = self._db.look if request.is_plain else self._db.read
        place = await read(places.locate, request.person, request.names)
        if place.exists and not place.is_respelled:
            raise NameTaken(name=place.path)
        return await self._db.run(writing.make_folder, request, attributes, self._limits)

    async def reserve(self, request: DavRequest, mime_type: str) -> tuple[str, bool]:
        return await self._db.run(writing.reserve, request, mime_type, self._limits)

    async def delete(self, request: DavRequest, *, is_retry: bool) -> None:
        """Move an entry to the trash.

        `is_retry` means that an upload to this path has just failed. In that case, rclone deletes the file and uploads
        it again.
        """
        await self._db.run(writing.delete, request, self._limits, is_retry=is_retry)

    async def copy(self, request: DavRequest, to: Destination) -> bool:
        return await self._copy_or_move(writing.copy, request, to)

    async def move(self, request: DavRequest, to: Destination) -> bool:
        return await self._copy_or_move(writing.move, request, to)

    async def _copy_or_move(
        self, change: Callable[[DavRequest, Destination, Limits], bool], request: DavRequest, to: Destination
    ) -> bool:
        charge = await self._db.read(writing.charge_for, request, to)
        with self._gate.charging(charge):
            return await self._large_operations.run_copying(
                lambda draft: change(request, replace(to, draft=draft), self._limits)
            )

    async def patch(
        self, request: DavRequest, dead: Mapping[str, str | None], modified_ns: int | None, is_favourite: bool | None
    ) -> None:
        await self._db.run(writing.patch, request, dead, modified_ns, is_favourite)

    async def lock(self, request: DavRequest, terms: LockTerms, mime_type: str) -> tuple[ShownLock, bool]:
        return await self._db.run(writing.lock, request, terms, mime_type, self._limits)

    async def refresh(self, request: DavRequest, seconds: int) -> ShownLock:
        return await self._db.run(writing.refresh, request, seconds)

    async def unlock(self, request: DavRequest, token: str) -> None:
        await self._db.run(writing.unlock, request, token)
