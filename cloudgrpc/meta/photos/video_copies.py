"""Find the small copies of videos, queue the jobs that make them, and store the results.

A video gets a job when somebody plays it, or when its owner makes a link to this one file. An account's copies are a
cache of limited size: a new copy evicts the oldest ones.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.jobs import VIDEO_COPY
from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import purging, tree
from cloudgrpc.meta.files.models import Extent, Version
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.jobs.models import Job
from cloudgrpc.meta.photos import backlog
from cloudgrpc.meta.photos.backlog import Claimed
from cloudgrpc.meta.photos.models import Media
from cloudgrpc.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.photos.backlog import Picture

# The priorities of the jobs: a video that somebody is watching comes before one that was only linked.
PLAYED = 0
LINKED = 1

_IS_COPY = Extent.position < bounds.END_POSITION


@dataclass(frozen=True)
class ClaimedVideo:
    video: Claimed
    duration_ms: int


@dataclass(frozen=True)
class Limits:
    """The largest and the longest video that gets a copy."""

    size_bytes: int
    duration_ms: int = bounds.MAX_DURATION_MS


@dataclass(frozen=True)
class Status:
    """The state of a video's copy. `is_worth_asking` says whether `request` would change anything for a player."""

    state: bounds.State
    is_worth_asking: bool


@prepared.row(tuple[str, int])
def stored(version_id: str) -> Any:
    """Return a tag and the size of a version's copy, or None if it has none."""
    query = Extent.select(fn.MIN(Extent.chunk), fn.SUM(Extent.length).cast("BIGINT"))
    return query.where(Extent.version == version_id, _IS_COPY).group_by(Extent.version)


def status(version_id: str) -> Status:
    """Return whether a video's copy is "ready", "waiting" or "none", and whether a player should request it.

    "none" also covers a job that was given up. Asking again is pointless for a day after that. Asking for a waiting
    copy helps only if its job does not have a player's priority yet.
    """
    # One transaction deletes the job and stores the copy. Reading the job first means that one of them is found.
    job = queue.state(VIDEO_COPY, version_id)
    if stored(version_id):
        return Status("ready", is_worth_asking=False)
    if job is None:
        return Status("none", is_worth_asking=True)
    if job.given_up_at is not None:
        return Status("none", is_worth_asking=not job.blocks_adding(now()))
    return Status("waiting", is_worth_asking=job.priority != PLAYED)


def request(version_id: str, priority: int) -> None:
    """Queue the copy of a version if it is a video. If its job exists, playing it moves the job forward."""
    video = Media.get_or_none(Media.version == version_id, Media.kind == "video")
    if video is None:
        return
    queue.add(VIDEO_COPY, version_id, account_id=video.account_id, priority=priority, version_id=version_id)
    if priority == PLAYED:
        queue.set_priority(VIDEO_COPY, version_id, PLAYED)


def next_due(after_account_id: str, limits: Limits) -> queue.Due | None:
    """Return the first due job of the next account in the circle, among those for a worker with these limits."""
    if not queue.is_any_due(VIDEO_COPY):
        return None
    moment = now()
    later = _first_due(after_account_id, moment, limits.size_bytes, limits.duration_ms)
    return later or _first_due("", moment, limits.size_bytes, limits.duration_ms)


def drop_impossible(limits: Limits) -> None:
    """Delete the jobs of videos that have turned out too long, too large or undecodable."""
    impossible = _due_videos(now()).where(Media.state != "waiting", ~_fits(limits.size_bytes, limits.duration_ms))
    for _, version_id in rows(impossible.limit(None)):
        queue.remove(VIDEO_COPY, version_id)


def has_impossible(limits: Limits) -> bool:
    """Return whether `drop_impossible` would delete anything."""
    return queue.is_any_due(VIDEO_COPY) and _is_any_impossible(now(), limits.size_bytes, limits.duration_ms)


def claim(due: queue.Due) -> ClaimedVideo | None:
    """Begin an attempt. Return None if another one is running, or if the video gets no copy now.

    This first evicts the account's oldest copies, to make room for the largest copy that this duration can give. If
    that is not possible, the job is given up for a day.
    """
    version_id = due.subject
    tree.lock([due.account_id])
    attempt = queue.take(VIDEO_COPY, version_id)
    if attempt is None:
        return None
    version = Version.get_by_id(version_id)
    if stored(version_id) or not tree.is_kept(version.entry_id):
        queue.remove(VIDEO_COPY, version_id)
        return None
    duration_ms = Media.get_by_id(version_id).duration_ms
    if not _evict_for(due.account_id, bounds.max_bytes(duration_ms)):
        decline(version_id)
        return None
    video = Claimed(version_id, due.account_id, "video", version.entry.name, version.size_bytes, attempt)
    return ClaimedVideo(video, duration_ms)


def decline(version_id: str) -> None:
    """Record that a video gets no copy, for a reason that needs no operator. After a day, playing it tries again."""
    queue.give_up(VIDEO_COPY, version_id, reason="")


def finish(video: Claimed, chunks: Sequence[Picture], grace_us: int) -> bool:
    """Make the chunks extents of their version. Return False if it is too late; garbage collection takes them."""
    tree.lock([video.owner_id])
    if not backlog.confirm(video.version_id, chunks, grace_us) or stored(video.version_id):
        return False
    backlog.attach(video.version_id, chunks)
    queue.remove(VIDEO_COPY, video.version_id)
    return True


def _evict_for(owner_id: str, needed_bytes: int) -> bool:
    """Delete an account's oldest copies until a new one fits. If it cannot fit, delete nothing and return False.

    The copies of the last day stay, which limits how many copies an account can have made in a day.
    """
    copies = _copies_oldest_first(owner_id)
    used_bytes = sum(size_bytes for _, size_bytes, _ in copies)
    allowed_bytes = Account.get_by_id(owner_id).quota_bytes * bounds.SHARE_OF_QUOTA
    excess_bytes = used_bytes + needed_bytes - allowed_bytes

    day_ago = now() - DAY_US
    evicted_ids = []
    for version_id, size_bytes, made_at in copies:
        if excess_bytes > 0 and made_at <= day_ago:
            evicted_ids.append(version_id)
            excess_bytes -= size_bytes
    if excess_bytes > 0:
        return False
    for version_id in evicted_ids:
        purging.release_previews(version_id, _IS_COPY)
    return True


def _copies_oldest_first(owner_id: str) -> list[tuple[str, int, int]]:
    """Return the version, the size in bytes and the time of creation of each copy in an account."""
    made_at = fn.MAX(Chunk.created_at)
    return rows(
        Extent.select(Extent.version, fn.SUM(Extent.length).cast("BIGINT"), made_at)
        .join(Chunk)
        .join(Media, on=(Media.version == Extent.version))
        .where(Media.account_id == owner_id, Media.kind == "video", _IS_COPY)
        .group_by(Extent.version)
        .order_by(made_at)
    )


def _due_videos(moment: int) -> Any:
    query = queue.due_jobs(VIDEO_COPY.name, moment)
    return query.join(Version, on=(Version.version_id == Job.version)).join(Media, on=(Media.version == Job.version))


def _fits(size_bytes: int, duration_ms: int) -> Any:
    """Return the condition that a video can be decoded and is within the limits. Its duration is 0 until it is read."""
    is_decodable = Media.state.in_(("waiting", "ready"))
    return is_decodable & (Version.size_bytes <= size_bytes) & Media.duration_ms.between(1, duration_ms)


@prepared.row(queue.Due)
def _first_due(after_account_id: str, moment: int, size_bytes: int, duration_ms: int) -> Any:
    return _due_videos(moment).where(Job.account_id > after_account_id, _fits(size_bytes, duration_ms))


@prepared.exists
def _is_any_impossible(moment: int, size_bytes: int, duration_ms: int) -> Any:
    return _due_videos(moment).where(Media.state != "waiting", ~_fits(size_bytes, duration_ms))
