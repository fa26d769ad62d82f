"""Create and serve small H.264 copies of videos, which play in every browser and over slow connections.

Two workers process the queue. One only takes short videos, so that long conversions don't hold them up.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import shutil
from dataclasses import dataclass, replace
from functools import partial
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.errors import CloudError, DecoderUnavailable, Missing, PreviewPending
from cloudgrpc.gateway.actions.transfers.spool import MIN_RESERVE_BYTES
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.messages import Conversion
from cloudgrpc.gateway.decoder.process import Decoder
from cloudgrpc.gateway.meta.files import checksums
from cloudgrpc.gateway.meta.photos import video_copies
from cloudgrpc.gateway.meta.photos.video_copies import VideoCopyLimits

if TYPE_CHECKING:
    from cloudgrpc.config import Previews as Settings
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.actions.maintenance import Step
    from cloudgrpc.gateway.actions.photos.preview_generation import PreviewGenerator
    from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
    from cloudgrpc.gateway.actions.transfers.downloads import OpenDownload
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.photos.backlog import ClaimedMediaJob, StoredRendition
    from cloudgrpc.gateway.meta.photos.video_copies import ClaimedVideo

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 5.0


@dataclass
class _VideoWorker:
    limits: VideoCopyLimits
    decoder: Decoder
    last_account_id: str = ""


class VideoCopies:
    """Creates and serves small copies of videos. `throttle` limits the rate at which originals are read."""

    def __init__(
        self,
        context: TransferContext,
        generator: PreviewGenerator,
        jobs: Jobs,
        *,
        restore_mode: RestoreMode,
        throttle: Throttle,
        settings: Settings,
    ) -> None:
        self._db = context.db
        self._spool_folder = context.spool_folder
        self._generator = generator
        self._jobs = jobs
        self._restore_mode = restore_mode
        self._throttle = throttle
        self._limits = VideoCopyLimits(settings.video_copy_mb << 20 if settings.enabled else 0)
        short = VideoCopyLimits(min(self._limits.size_bytes, bounds.SHORT_BYTES), bounds.SHORT_MS)
        self._workers = [
            _VideoWorker(limit, Decoder(self._spool_folder)) for limit in (short, self._limits) if limit.size_bytes
        ]

    async def state(self, file: File, *, is_played: bool) -> bounds.State:
        """Return the state of a video's copy, and request a copy if the video is being played.

        The caller must have checked access.
        """
        if file.media is None or file.media.kind != "video":
            return "none"
        status = await self._db.read(video_copies.get_status, file.version_id)
        if status.state == "ready":
            return "ready"
        if not self._is_eligible(file):
            return "none"
        if is_played and status.should_request and not await self._restore_mode.is_paused():
            await self._db.run(video_copies.request, file.version_id, video_copies.PLAYED)
            return "waiting"
        return status.state

    async def open(self, original: OpenDownload) -> tuple[OpenDownload, str]:
        """Return an opened video's copy as a file, along with its tag. Raises: Missing."""
        file = original.file
        stored = await self._db.read(video_copies.find_stored, file.version_id)
        if stored is None:
            raise Missing(what=f"A smaller copy of {file.name}")
        tag, size_bytes = stored
        name = f"{PurePosixPath(file.name).stem}.mp4"
        copy = replace(file, name=name, mime_type=bounds.MIME_TYPE, size_bytes=size_bytes, digest="")
        return replace(original, file=copy, length=size_bytes, first_position=bounds.FIRST_POSITION), tag

    def build_worker_steps(self) -> list[Step]:
        """Return one step per worker, each of which creates one copy."""
        return [partial(self._run_next_job, worker) for worker in self._workers]

    async def close(self) -> None:
        await asyncio.gather(*(worker.decoder.close() for worker in self._workers))

    async def drop_impossible_jobs(self) -> None:
        """Delete the jobs that no worker will ever take because their videos can't get a copy."""
        if await self._db.read(video_copies.has_impossible, self._limits):
            await self._db.run(video_copies.drop_impossible, self._limits)

    def _is_eligible(self, file: File) -> bool:
        """Return whether a video is within the limits, as far as we can tell before it has been read."""
        media = file.media
        if media is None or file.size_bytes > self._limits.size_bytes or not programs.find("video"):
            return False
        if media.state == "ready":
            return 0 < media.duration_ms <= self._limits.duration_ms
        return media.state == "waiting"

    async def _run_next_job(self, worker: _VideoWorker) -> bool:
        """Run the next account's job within the worker's limits. Return False if there is none or it fails."""
        due = await self._db.read(video_copies.find_next_due, worker.last_account_id, worker.limits)
        if not due or not programs.find("video") or await self._restore_mode.is_paused():
            return False
        worker.last_account_id = due.account_id
        try:
            if claimed := await self._db.run(video_copies.claim, due):
                await self._attempt(claimed, worker.decoder)
        except CloudError as error:
            # Only log the error code, because the message may contain the file name.
            log.warning("video conversion postponed: %s", error.code)
            return False
        return True

    async def _attempt(self, claimed: ClaimedVideo, decoder: Decoder) -> None:
        job = claimed.video
        if not await self._generator.policy.allows(job.version_id):
            await self._db.run(video_copies.decline, job.version_id)
            return
        max_bytes = bounds.estimate_max_bytes(claimed.duration_ms)
        request = Conversion(job.size_bytes, "video", max_bytes, bounds.max_cpu_s(claimed.duration_ms))
        async with self._jobs.running(job.attempt, check=partial(self._check_resources, job, request, max_bytes)):
            await self._throttle.acquire(job.size_bytes)
            await self._convert(job, request, decoder)

    async def _check_resources(self, job: ClaimedMediaJob, request: Conversion, max_bytes: int) -> None:
        """Check that the gateway's disk and the nodes are ready.

        Raises: DecoderUnavailable, and the errors of `check_nodes`.
        """
        # The original and the copy are spooled to this disk, which may also contain the database.
        self._spool_folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if shutil.disk_usage(self._spool_folder).free < 2 * job.size_bytes + MIN_RESERVE_BYTES:
            raise DecoderUnavailable(reason="the gateway's disk is nearly full")
        await self._generator.check_nodes(job, request.parts, max_bytes)

    async def _convert(self, job: ClaimedMediaJob, request: Conversion, decoder: Decoder) -> None:
        """Convert a video, store the output on the nodes as it arrives, and record the copy.

        The copy is encrypted like the original, and its first chunk is cached. If the decoder rejects the video, record
        that it won't get a copy for now.

        Raises: PreviewPending.
        """
        cipher = (await self._db.read(checksums.get_content, job.version_id)).seal
        chunks: list[StoredRendition] = []

        async def store(data: bytes) -> None:
            position = bounds.FIRST_POSITION + len(chunks)
            cached = {bounds.FIRST_POSITION: CachePriority.VIDEO_START}
            chunks.extend(await self._generator.store(cipher, {position: data}, cached))

        async with contextlib.aclosing(self._generator.content(job, cipher, request.parts)) as content:
            is_converted = await decoder.convert(request, content, store)
        if not is_converted:
            log.info("can't create a smaller copy of video version %s", job.version_id)
            await self._db.run(video_copies.decline, job.version_id)
        elif not await self._db.run(video_copies.finish, job, chunks, self._generator.grace_us):
            raise PreviewPending(name=job.name)
