"""Make and hand out the small H.264 copies of videos that are shared or played."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import shutil
from dataclasses import replace
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from cloudgrpc.actions.photos.making import REST_US
from cloudgrpc.actions.transfers.spool import MIN_RESERVE_BYTES
from cloudgrpc.chunks.cache import Priority
from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.decoder import programs
from cloudgrpc.decoder.messages import Conversion
from cloudgrpc.decoder.process import Decoder
from cloudgrpc.errors import CloudError, DatabaseUnavailable, Missing
from cloudgrpc.meta.files import checksums
from cloudgrpc.meta.photos import video_copies
from cloudgrpc.meta.photos.backlog import LEASE_US
from cloudgrpc.meta.photos.video_copies import Limits

if TYPE_CHECKING:
    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.photos.making import Making
    from cloudgrpc.actions.replication.chunk_copier import Throttle
    from cloudgrpc.actions.transfers.downloads import Opened
    from cloudgrpc.actions.transfers.intake import Parts
    from cloudgrpc.config import Previews as Settings
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.photos.backlog import Picture
    from cloudgrpc.meta.photos.video_copies import Job

log = logging.getLogger(__name__)

LOOK_S = 5.0  # between two looks for waiting videos
RENEW_S = LEASE_US / 4_000_000


class VideoCopies:
    """`throttle`: paces the reading of originals."""

    def __init__(
        self, parts: Parts, making: Making, restore_mode: RestoreMode, throttle: Throttle, settings: Settings
    ) -> None:
        self._db = parts.db
        self._nodes = parts.nodes
        self._disk = parts.spool_folder
        self._making = making
        self._restore_mode = restore_mode
        self._throttle = throttle
        self._max_bytes = settings.video_copy_mb << 20 if settings.enabled else 0

    async def state(self, file: File, *, is_played: bool) -> bounds.State:
        """Return the state of the copy of a file whose access the caller has checked. Playing it asks for one."""
        media = file.media
        if media is None or media.kind != "video":
            return "none"
        state, is_news = await self._db.read(video_copies.wanted, file.version_id)
        is_read = media.state == "ready" and 0 < media.duration_ms <= bounds.MAX_DURATION_MS
        is_possible = (is_read or media.state == "waiting") and file.size_bytes <= self._max_bytes
        if state != "ready" and not (is_possible and programs.find("video")):
            return "none"
        if is_played and is_news and not await self._restore_mode.is_paused():
            await self._db.run(video_copies.want, file.version_id)
            return "waiting"
        return state

    async def open(self, original: Opened) -> tuple[Opened, str]:
        """Return the copy of an opened video as a file, and its tag. Raises: Missing."""
        file = original.file
        if (found := await self._db.read(video_copies.stored, file.version_id)) is None:
            raise Missing(what=f"A small copy of {file.name}")
        (tag, size_bytes) = found
        name = f"{PurePosixPath(file.name).stem}.mp4"
        copy = replace(file, name=name, mime_type=bounds.MIME_TYPE, size_bytes=size_bytes, digest="")
        return replace(original, file=copy, length=size_bytes, first_position=bounds.FIRST_POSITION), tag

    async def run(self) -> None:
        """Make copies until cancelled. Short videos also have a decoder that no long one holds up."""
        short = Limits(min(self._max_bytes, bounds.SHORT_BYTES), bounds.SHORT_MS)
        async with asyncio.TaskGroup() as tasks:
            for limits in (short, Limits(self._max_bytes)) if self._max_bytes else ():
                tasks.create_task(self._work(limits))
            await asyncio.Future()  # the gateway ends with the first of its tasks

    async def _work(self, limits: Limits) -> None:
        decoder = Decoder(self._disk)
        account_id = ""
        try:
            while True:
                try:
                    due = await self._db.read(video_copies.next_due, account_id, limits)
                    if due and programs.find("video") and not await self._restore_mode.is_paused():
                        account_id = due[0]  # accounts take turns
                        if job := await self._db.run(video_copies.claim, *due):
                            await self._attempt(job, decoder)
                        continue
                except CloudError as error:
                    log.warning("the copy of a video is postponed: %s", error.code)
                except Exception:
                    log.exception("the copy of a video failed")
                await asyncio.sleep(LOOK_S)
        finally:
            await decoder.close()

    async def _attempt(self, job: Job, decoder: Decoder) -> None:
        version_id = job.video.version_id
        renewing = asyncio.create_task(self._renew(version_id))
        try:
            await self._throttle.let(job.video.size_bytes)
            await self._make(job, decoder)
        except (CloudError, asyncio.CancelledError) as error:  # the video is not to blame, so it does not count
            with contextlib.suppress(DatabaseUnavailable):
                rest_us = REST_US if isinstance(error, CloudError) else 0
                await self._db.run(video_copies.hold, version_id, rest_us, -1)
            raise
        finally:
            renewing.cancel()

    async def _renew(self, version_id: str) -> None:
        while True:
            await asyncio.sleep(RENEW_S)
            with contextlib.suppress(CloudError):
                await self._db.run(video_copies.hold, version_id, LEASE_US)

    async def _make(self, job: Job, decoder: Decoder) -> None:
        video = job.video
        max_bytes = bounds.max_bytes(job.duration_ms)
        request = Conversion(video.size_bytes, "video", max_bytes, bounds.cpu_s(job.duration_ms))
        self._disk.mkdir(mode=0o700, parents=True, exist_ok=True)
        if shutil.disk_usage(self._disk).free < 2 * video.size_bytes + MIN_RESERVE_BYTES:  # the database may be there
            log.warning("version %s gets no small copy, because the gateway's disk is nearly full", video.version_id)
            await self._db.run(video_copies.give_up, video.version_id)
            return
        await self._nodes.place(max_bytes)  # fail before the work if no node could take its result
        seal = (await self._db.read(checksums.content, video.version_id)).seal
        stored = list["Picture"]()

        async def store(data: bytes) -> None:
            first = bounds.FIRST_POSITION
            stored.extend(await self._making.store(seal, {first + len(stored): data}, {first: Priority.VIDEO_START}))

        async with contextlib.aclosing(self._making.content(video, seal, request.parts)) as content:
            is_made = await decoder.convert(request, content, store)
        if is_made:
            await self._db.run(video_copies.finish, video, stored, self._making.grace_us)
        else:
            log.info("version %s gets no small copy", video.version_id)
            await self._db.run(video_copies.give_up, video.version_id)
