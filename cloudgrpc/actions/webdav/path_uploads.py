"""Store a file at a path, even if its size isn't known until the upload ends."""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.actions.transfers.intake import ByteReader
from cloudgrpc.actions.transfers.recheck import rechecked
from cloudgrpc.actions.transfers.small_uploads import SmallFile
from cloudgrpc.actions.transfers.spool import PIECE_BYTES, spooled
from cloudgrpc.actions.transfers.upload_groups import FILE_BYTES, UploadGroups
from cloudgrpc.core.files.saves import STEP_US
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PeerSilent, UploadSizeWrong
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.files import stamps
from cloudgrpc.meta.files.tree import key_id_of
from cloudgrpc.meta.transfers.uploads import UploadRequest
from cloudgrpc.meta.webdav import checks, reading, writing
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.actions.transfers.intake import Read
    from cloudgrpc.actions.transfers.uploads import Uploads
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.attributes import Attributes
    from cloudgrpc.core.transfers.checksums import Stated
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.transfers.uploads import Answer
    from cloudgrpc.meta.webdav.places import DavRequest
    from cloudgrpc.meta.webdav.reading import UploadTarget

# Uploads that take longer than this check for new locks before committing.
RECHECK_S = 0.1


@dataclass(frozen=True)
class Incoming:
    """A file sent by a client. If its size is None, `read` must raise an error when the connection drops."""

    size_bytes: int | None
    mime_type: str
    attributes: Attributes
    read: Read
    stated_checksums: Stated | None = None


def upload_request(request: DavRequest, target: UploadTarget, file: Incoming) -> UploadRequest:
    return UploadRequest(
        person=request.person,
        parent_id=target.parent_id,
        name=request.names[-1],
        size_bytes=file.size_bytes or 0,
        mime_type=file.mime_type,
        request_id="",
        expected_version=target.expected_version,
        attributes=file.attributes,
        only_if_changed=True,
        stated_checksums=file.stated_checksums,
    )


def _is_recent(failed_at: float) -> bool:
    return failed_at > clock.monotonic_us() - STEP_US


class PathUploads:
    """Uploads addressed by path. Files of unknown size are spooled in `folder` until they're complete."""

    def __init__(
        self, database: Database, uploads: Uploads, groups: UploadGroups, settings: Drive, folder: Path
    ) -> None:
        self._db = database
        self._uploads = uploads
        self._groups = groups
        self._settings = settings
        self._folder = folder
        # Spooled bytes per drive. Each total must stay within that drive's free quota.
        self._spooled_bytes: Counter[str] = Counter()
        # Keyed by access key ID and path.
        self._failed_at: dict[tuple[str, tuple[str, ...]], float] = {}

    async def put(self, request: DavRequest, file: Incoming) -> tuple[Answer, bool]:
        """Store a file, and return the result and whether the file is new.

        Raises: see `reading.upload_target` and `Uploads.upload`.
        """
        began = clock.monotonic()
        target = await self.target(request)
        store = self._spool if file.size_bytes is None else self._store
        place = key_id_of(request.person), request.names
        # Treat the upload as failed until it succeeds, because the client notices a dead connection before we do.
        self._failed_at[place] = math.inf
        try:
            answer = await store(request, target, file, began)
        except BaseException:
            self._failed_at = {one: at for one, at in self._failed_at.items() if _is_recent(at)}
            self._failed_at[place] = clock.monotonic_us()
            raise
        self._failed_at.pop(place, None)
        return answer, target.is_new

    def has_just_failed(self, request: DavRequest) -> bool:
        """Return whether the key's last upload to the path via this gateway is unfinished or has just failed."""
        return _is_recent(self._failed_at.get((key_id_of(request.person), request.names), -math.inf))

    async def target(self, request: DavRequest) -> UploadTarget:
        """Return the upload target. Raises: see `reading.upload_target`."""
        read = self._db.look if request.is_plain else self._db.read
        target = await read(reading.upload_target, request)
        if target is None:
            target = await self._db.run(writing.make_way_for_upload, request, limits_of(self._settings))
        return target

    async def writable_shares(self, person: Caller) -> list[str]:
        """Return the ID of one entry that the user can edit in each other user's drive."""
        shares = await self._db.read(stamps.received, person)
        return list({one.owner_email: one.entry_id for one in shares if one.permission == "write"}.values())

    async def _store(self, request: DavRequest, target: UploadTarget, file: Incoming, began: float) -> Answer:
        """Store a file of known size, batching small files. Slow uploads recheck the locks at the end."""
        look_up = self._db.look if request.is_plain else self._db.read

        async def read() -> memoryview:
            data = await file.read()
            if not data and clock.monotonic() - began > RECHECK_S:
                await look_up(checks.check_still_unlocked, request)
            return data

        upload = upload_request(request, target, file)
        if upload.size_bytes > FILE_BYTES:
            return await self._uploads.upload(upload, read)
        reader = ByteReader(read, upload.size_bytes, self._settings.silence_s, UploadSizeWrong, count=lambda _: None)
        content = b"".join(await reader.take(upload.size_bytes))
        await reader.expect_end()
        return await self._groups.upload(SmallFile(upload, content))

    async def _spool(self, request: DavRequest, target: UploadTarget, file: Incoming, began: float) -> Answer:
        """Spool a file of unknown size to the gateway's disk, up to the drive's free quota, then store it."""
        left = await self._db.read(reading.upload_limit, request.person, target, self._settings.keep_versions)
        held_bytes = 0
        read = rechecked(self._db, request.person, target.parent_id, file.read)
        try:
            with spooled(self._folder) as spool:
                while piece := await self._next_piece(read):
                    held_bytes += len(piece)
                    self._spooled_bytes[target.drive_id] += len(piece)
                    others_bytes = self._spooled_bytes[target.drive_id] - held_bytes
                    if held_bytes > left - others_bytes:
                        needed = f"at least {format_size(held_bytes)}"
                        raise await self._db.read(
                            quota.refusal,
                            request.person,
                            target.drive_id,
                            request.names[-1],
                            needed,
                            left - others_bytes,
                        )
                    await spool.write(piece)
                # From here on, these bytes are covered by the upload's quota reservation.
                self._spooled_bytes -= Counter({target.drive_id: held_bytes})
                held_bytes = 0
                complete = replace(file, size_bytes=spool.size_bytes, read=spool.read)
                return await self._store(request, target, complete, began)
        finally:
            self._spooled_bytes -= Counter({target.drive_id: held_bytes})

    async def _next_piece(self, read: Read) -> bytearray:
        """Buffer enough bytes to be worth writing. Return no bytes at the end of the stream. Raises: PeerSilent."""
        piece = bytearray()
        try:
            while len(piece) < PIECE_BYTES:
                data = await asyncio.wait_for(read(), self._settings.silence_s)
                if not data:
                    break
                piece += data
        except TimeoutError as error:
            raise PeerSilent(seconds=self._settings.silence_s) from error
        return piece
