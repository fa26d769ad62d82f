"""Store a file at a WebDAV path, even if its size isn't known until the upload ends."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PeerSilent
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.gateway.actions.transfers.spool import PIECE_BYTES, open_spool
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.files import change_tokens
from cloudgrpc.gateway.meta.webdav import checks, read_operations, write_operations

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.transfers.path_writer import IncomingFile, PathWriter
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.transfers.path_writes import PathWrite
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest


class PathUploads:
    """Uploads addressed by path. Files of unknown size are spooled in `folder` until they're complete."""

    def __init__(self, database: Database, writer: PathWriter, *, settings: Drive, folder: Path) -> None:
        self._db = database
        self._writer = writer
        self._settings = settings
        self._folder = folder
        # Spooled bytes per drive. Each total must stay within that drive's free quota.
        self._spooled_bytes: Counter[str] = Counter()

    async def put(self, request: DavRequest, file: IncomingFile) -> tuple[UploadResult, bool]:
        """Store a file, and return the result and whether the file is new.

        Raises: see `read_operations.find_upload_target` and `Uploads.upload`.
        """
        started = clock.monotonic()
        target = await self.resolve_target(request)
        store = self._spool if file.size_bytes is None else self._store
        return await store(request, target, file, started), target.is_new

    async def resolve_target(self, request: DavRequest) -> PathWrite:
        """Return the upload target. Raises: see `read_operations.find_upload_target`."""
        read = self._db.quick_read if request.is_cheap else self._db.read
        target = await read(read_operations.find_upload_target, request)
        if target is None:
            target = await self._db.run(
                write_operations.prepare_upload_target, request, limits_from_settings(self._settings)
            )
        return target

    async def list_writable_shares(self, caller: Caller) -> list[str]:
        """Return the ID of one entry that the user can edit in each other user's drive."""
        shares = await self._db.read(change_tokens.list_received_shares, caller)
        return list({share.owner_email: share.entry_id for share in shares if share.permission == "write"}.values())

    async def _store(self, request: DavRequest, target: PathWrite, file: IncomingFile, started: float) -> UploadResult:
        look_up = self._db.quick_read if request.is_cheap else self._db.read
        return await self._writer.write(target, file, lambda: look_up(checks.check_still_unlocked, request), started)

    async def _spool(self, request: DavRequest, target: PathWrite, file: IncomingFile, started: float) -> UploadResult:
        """Spool a file of unknown size to the gateway's disk, up to the drive's free quota, then store it."""
        limit_bytes = await self._db.read(
            read_operations.get_upload_limit, request.caller, target, self._settings.keep_versions
        )
        received_bytes = 0
        read = with_access_checks(self._db, request.caller, target.parent_id, file.read)
        try:
            with open_spool(self._folder) as spool:
                while piece := await self._read_piece(read):
                    received_bytes += len(piece)
                    self._spooled_bytes[target.drive_id] += len(piece)
                    others_bytes = self._spooled_bytes[target.drive_id] - received_bytes
                    if received_bytes > limit_bytes - others_bytes:
                        needed = f"at least {format_size(received_bytes)}"
                        raise await self._db.read(
                            quota.build_exceeded_error,
                            request.caller,
                            target.drive_id,
                            request.names[-1],
                            needed,
                            limit_bytes - others_bytes,
                        )
                    await spool.write(piece)
                # From here on, these bytes are covered by the upload's quota reservation.
                self._spooled_bytes -= Counter({target.drive_id: received_bytes})
                received_bytes = 0
                complete = replace(file, size_bytes=spool.size_bytes, read=spool.read)
                return await self._store(request, target, complete, started)
        finally:
            self._spooled_bytes -= Counter({target.drive_id: received_bytes})

    async def _read_piece(self, read: Read) -> bytearray:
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
