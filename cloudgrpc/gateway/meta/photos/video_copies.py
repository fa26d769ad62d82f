"""Look up the small copies of videos, queue the jobs that create them, and store the results.

A job is queued when someone plays a video, or when its owner creates a link to that specific file. An account's copies
form a size-limited cache in which new copies evict the oldest ones.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Expression, ModelSelect, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.jobs import VIDEO_COPY
from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import purging, tree
from cloudgrpc.gateway.meta.files.models import Extent, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.photos import backlog
from cloudgrpc.gateway.meta.photos.backlog import ClaimedMediaJob
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.photos.backlog import StoredRendition

# Job priorities: a video that someone is watching comes before one that only has a link.
PLAYED = 0
LINKED = 1

_IS_COPY = Extent.position < bounds.END_POSITION


@dataclass(frozen=True)
class ClaimedVideo:
    video: ClaimedMediaJob
    duration_ms: int


@dataclass(frozen=True)
class VideoCopyLimits:
    """The maximum size and duration of a video that gets a copy."""

    size_bytes: int
    duration_ms: int = bounds.MAX_DURATION_MS


@dataclass(frozen=True)
class VideoCopyStatus:
    """The state of a video's copy. `should_request` is true if a player calling `request` would have any effect."""

    state: bounds.State
    should_request: bool


@prepared.row(tuple[str, int])
def find_stored(version_id: str) -> ModelSelect[Extent]:
    """Return the tag and size of a version's copy, or None if it has no copy."""
    query = Extent.select(fn.MIN(Extent.chunk), fn.SUM(Extent.length).cast("BIGINT"))
    return query.where(Extent.version == version_id, _IS_COPY).group_by(Extent.version)


def get_status(version_id: str) -> VideoCopyStatus:
    """Return whether a video's copy is "ready", "waiting" or "none", and whether a player should request it.

    "none" includes a job that was given up, after which requests have no effect for a day. Requesting a waiting copy
    only helps if its job doesn't have playback priority yet.
    """
    # The job is deleted and the copy is stored in the same transaction. Reading the job first guarantees that we see
    # one or the other.
    job = queue.get_state(VIDEO_COPY, version_id)
    if find_stored(version_id):
        return VideoCopyStatus("ready", should_request=False)
    if job is None:
        return VideoCopyStatus("none", should_request=True)
    if job.given_up_at is not None:
        return VideoCopyStatus("none", should_request=not job.blocks_adding(now()))
    return VideoCopyStatus("waiting", should_request=job.priority != PLAYED)


def request(version_id: str, priority: int) -> None:
    """Queue a copy of a version if it's a video. Playing the video raises an existing job's priority."""
    video = Media.get_or_none(Media.version == version_id, Media.kind == "video")
    if video is None:
        return
    queue.add(VIDEO_COPY, version_id, account_id=video.account_id, priority=priority, version_id=version_id)
    if priority == PLAYED:
        queue.set_priority(VIDEO_COPY, version_id, PLAYED)


def find_next_due(after_account_id: str, limits: VideoCopyLimits) -> queue.DueJob | None:
    """Return the first due job within a worker's `limits` for the next account in round-robin order."""
    if not queue.is_any_due(VIDEO_COPY):
        return None
    moment = now()
    later = _find_first_due(after_account_id, moment, limits.size_bytes, limits.duration_ms)
    return later or _find_first_due("", moment, limits.size_bytes, limits.duration_ms)


def drop_impossible(limits: VideoCopyLimits) -> None:
    """Delete the jobs for videos that have turned out to be too long, too large or undecodable."""
    impossible = _select_due_videos(now()).where(
        Media.state != "waiting", ~_is_within_limits(limits.size_bytes, limits.duration_ms)
    )
    for _, version_id in rows(impossible.limit(None)):
        queue.remove(VIDEO_COPY, version_id)


def has_impossible(limits: VideoCopyLimits) -> bool:
    """Return whether `drop_impossible` would delete anything."""
    return queue.is_any_due(VIDEO_COPY) and _is_any_impossible(now(), limits.size_bytes, limits.duration_ms)


def claim(due: queue.DueJob) -> ClaimedVideo | None:
    """Start an attempt, or return None if another is running or the video can't get a copy right now.

    This first evicts the account's oldest copies to make space for the largest possible copy of this duration. If it
    can't free enough, the job is given up for a day.
    """
    version_id = due.subject
    tree.lock([due.account_id])
    attempt = queue.claim(VIDEO_COPY, version_id)
    if attempt is None:
        return None
    version = Version.get_by_id(version_id)
    if find_stored(version_id) or not tree.is_retained(version.entry_id):
        queue.remove(VIDEO_COPY, version_id)
        return None
    duration_ms = Media.get_by_id(version_id).duration_ms
    if not _evict_for(due.account_id, bounds.estimate_max_bytes(duration_ms)):
        decline(version_id)
        return None
    job = ClaimedMediaJob(version_id, due.account_id, "video", version.entry.name, version.size_bytes, attempt)
    return ClaimedVideo(job, duration_ms)


def decline(version_id: str) -> None:
    """Record that a video won't get a copy, for a reason that doesn't need an admin's attention.

    Playing the video after a day triggers a retry.
    """
    queue.give_up(VIDEO_COPY, version_id, reason="")


def finish(job: ClaimedMediaJob, chunks: Sequence[StoredRendition], grace_us: int) -> bool:
    """Attach the chunks to their version as extents.

    Return False if it's too late, leaving the chunks to garbage collection.
    """
    tree.lock([job.owner_id])
    if not backlog.confirm_chunks(job.version_id, chunks, grace_us) or find_stored(job.version_id):
        return False
    backlog.attach_chunks(job.version_id, chunks)
    queue.remove(VIDEO_COPY, job.version_id)
    return True


def _evict_for(owner_id: str, needed_bytes: int) -> bool:
    """Evict an account's oldest copies until a new one fits. If it can't fit, evict none and return False.

    Copies less than a day old are never evicted, which limits how many copies an account can generate per day.
    """
    copies = _list_copies_oldest_first(owner_id)
    used_bytes = sum(size_bytes for _, size_bytes, _ in copies)
    allowed_bytes = Account.get_by_id(owner_id).quota_bytes * bounds.MAX_QUOTA_FRACTION
    excess_bytes = used_bytes + needed_bytes - allowed_bytes

    day_ago = now() - DAY_US
    evicted_ids = []
    for version_id, size_bytes, created_at in copies:
        if excess_bytes > 0 and created_at <= day_ago:
            evicted_ids.append(version_id)
            excess_bytes -= size_bytes
    if excess_bytes > 0:
        return False
    for version_id in evicted_ids:
        purging.release_previews(version_id, _IS_COPY)
    return True


def _list_copies_oldest_first(owner_id: str) -> list[tuple[str, int, int]]:
    """Return the version ID, size in bytes and creation time of each video copy in an account."""
    created_at = fn.MAX(Chunk.created_at)
    return rows(
        Extent.select(Extent.version, fn.SUM(Extent.length).cast("BIGINT"), created_at)
        .join(Chunk)
        .join(Media, on=(Media.version == Extent.version))
        .where(Media.account_id == owner_id, Media.kind == "video", _IS_COPY)
        .group_by(Extent.version)
        .order_by(created_at)
    )


def _select_due_videos(moment: int) -> ModelSelect[Job]:
    query = queue.select_first_due(VIDEO_COPY.name, moment)
    return query.join(Version, on=(Version.version_id == Job.version)).join(Media, on=(Media.version == Job.version))


def _is_within_limits(size_bytes: int, duration_ms: int) -> Expression:
    """Return a condition that is true if a video is decodable and within the limits.

    A video's duration is 0 until it has been read.
    """
    is_decodable = Media.state.in_(("waiting", "ready"))
    return is_decodable & (Version.size_bytes <= size_bytes) & Media.duration_ms.between(1, duration_ms)


@prepared.row(queue.DueJob)
def _find_first_due(after_account_id: str, moment: int, size_bytes: int, duration_ms: int) -> ModelSelect[Job]:
    return _select_due_videos(moment).where(
        Job.account_id > after_account_id, _is_within_limits(size_bytes, duration_ms)
    )


@prepared.exists
def _is_any_impossible(moment: int, size_bytes: int, duration_ms: int) -> ModelSelect[Job]:
    return _select_due_videos(moment).where(Media.state != "waiting", ~_is_within_limits(size_bytes, duration_ms))
