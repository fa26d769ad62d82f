"""Spare clients the upload of contents that their own drive has already."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.meta.transfers import deduplication, originals

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.transfers.uploads import Answer, UploadRequest


class Deduplication:
    def __init__(self, database: Database, settings: Drive) -> None:
        self._db = database
        self._lease_us = int(settings.upload_lease_s * 1_000_000)
        self._limits = limits_of(settings)

    async def find(self, person: Person, wanted: Sequence[deduplication.Wanted]) -> list[bool]:
        """Return for each content whether the person's drive has it."""
        return [bool(version_id) for version_id in await self._db.read(deduplication.find, person, wanted)]

    async def copy(self, request: UploadRequest, digest: str) -> Answer | None:
        """Store a file whose content the drive has. Return None if it must be sent. Raises: as an upload does."""
        wanted = deduplication.Wanted(request.size_bytes, request.attributes.modified_ns, digest)
        (version_id,) = await self._db.read(deduplication.find, request.person, [wanted])
        if not version_id:
            return None
        return await self._db.run(deduplication.commit, request, version_id, digest, self._lease_us, self._limits)

    async def check_backup(self, person: Person, files: Sequence[originals.DeviceFile]) -> list[originals.State]:
        """Return what the drive has of each file of a device."""
        states, learned = await self._db.read(originals.check, person, files)
        if learned:
            await self._db.run(originals.remember, person.account_id, learned)
        return states

    async def record_backup(self, person: Person, sent: Sequence[originals.Sent]) -> None:
        await self._db.run(originals.record, person, sent)
