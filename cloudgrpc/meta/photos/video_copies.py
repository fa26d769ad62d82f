"""Find the small copies of videos, and hand out the videos that wait for one.

As with previews, an attempt is counted before it begins and holds its video for LEASE_US, which it renews.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import Value, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import purging, tree
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.links.models import AlbumMember
from cloudgrpc.meta.photos import backlog
from cloudgrpc.meta.photos.backlog import LEASE_US, MAX_ATTEMPTS, Claimed
from cloudgrpc.meta.photos.models import Media, WantedCopy
from cloudgrpc.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.photos.backlog import Picture

_IS_COPY = Extent.position < bounds.END_POSITION


@dataclass(frozen=True)
class Job:
    video: Claimed
    duration_ms: int


@dataclass(frozen=True)
class Limits:
    """Of the videos that get a copy."""

    size_bytes: int
    duration_ms: int = bounds.MAX_DURATION_MS


@prepared.row(tuple[str, int])
def stored(version_id: str) -> Any:
    """Return a tag and the size of a version's copy, or None."""
    query = Extent.select(fn.MIN(Extent.chunk), fn.SUM(Extent.length).cast("BIGINT"))
    return query.where(Extent.version == version_id, _IS_COPY).group_by(Extent.version)


def wanted(version_id: str) -> tuple[bounds.State, bool]:
    """Return the state of a version's copy, and whether `want` would change anything."""
    row = WantedCopy.get_or_none(WantedCopy.version == version_id)  # first: it ends together with the copy's beginning
    if stored(version_id):
        return "ready", False
    if row is None or row.attempts > MAX_ATTEMPTS:
        return "none", row is None or row.due_at <= now()
    return "waiting", not row.is_played


def want(version_id: str) -> None:
    """Let a video that somebody plays get its copy before those that are only shared."""
    is_it = WantedCopy.version == version_id
    WantedCopy.delete().where(is_it, WantedCopy.attempts > MAX_ATTEMPTS, WantedCopy.due_at <= now()).execute()
    _add(Media.version == version_id)
    WantedCopy.update(is_played=True).where(is_it).execute()


def want_linked(entry_id: str, album_id: str | None) -> None:
    """Let the videos on the first page of a link get their copies."""
    members = AlbumMember.select(AlbumMember.entry).where(AlbumMember.album == album_id)
    is_shown = Entry.entry_id.in_(members) if album_id else (Entry.entry_id == entry_id) | (Entry.parent == entry_id)
    _add(Media.version.in_(Entry.select(Entry.version_id).where(is_shown)))


def next_due(after: str, limits: Limits) -> tuple[str, str] | None:
    """Return the next account in a circle that has a video which is due, and that video's version."""
    found = (_next_due(start, now(), limits.size_bytes, limits.duration_ms) for start in (after, ""))
    return next(filter(None, found), None)


def claim(owner_id: str, version_id: str) -> Job | None:
    """Begin an attempt. Return None if another is running, or if the video gets no copy today."""
    tree.lock([owner_id])
    row = WantedCopy.get_or_none(WantedCopy.version == version_id, _is_due(now()))
    if row is None:
        return None
    version = Version.get_by_id(version_id)
    media = Media.get_by_id(version_id)
    if stored(version_id) or not tree.is_kept(version.entry_id):
        row.delete_instance()
    elif row.attempts == MAX_ATTEMPTS or not _evict_for(owner_id, bounds.max_bytes(media.duration_ms)):
        give_up(version_id)
    else:
        hold(version_id, LEASE_US, 1)
        video = Claimed(version_id, owner_id, "video", version.entry.name, version.size_bytes)
        return Job(video, media.duration_ms)
    return None


def hold(version_id: str, span_us: int, attempts: int = 0) -> None:
    """Let no attempt begin for a time, and add to their count."""
    query = WantedCopy.update(due_at=now() + span_us, attempts=WantedCopy.attempts + attempts)
    query.where(WantedCopy.version == version_id).execute()


def give_up(version_id: str) -> None:
    """Record that a video gets no copy, unless somebody plays it after a day."""
    prepared.update_row(WantedCopy.version, version_id, attempts=MAX_ATTEMPTS + 1, due_at=now() + DAY_US)


def finish(video: Claimed, chunks: Sequence[Picture], grace_us: int) -> None:
    """Make the chunks extents of their version, unless it is too late; garbage collection takes them then."""
    tree.lock([video.owner_id])
    if backlog.confirm(video.version_id, chunks, grace_us) and not stored(video.version_id):
        backlog.attach(video.version_id, chunks)
        WantedCopy.delete().where(WantedCopy.version == video.version_id).execute()


def _evict_for(owner_id: str, needed_bytes: int) -> bool:
    """Delete an account's oldest copies until another fits. Those of the last day stay, which bounds the turnover."""
    made_at = fn.MAX(Chunk.created_at)
    query = Extent.select(Extent.version, fn.SUM(Extent.length), made_at).join(Chunk)
    query = query.join(Media, on=(Media.version == Extent.version)).where(Media.account_id == owner_id, _IS_COPY)
    copies = rows(query.where(Media.kind == "video").group_by(Extent.version).order_by(made_at))
    allowed_bytes = Account.get_by_id(owner_id).quota_bytes * bounds.SHARE_OF_QUOTA
    excess_bytes = sum(int(size_bytes) for _, size_bytes, _ in copies) + needed_bytes - allowed_bytes
    evicted = []
    for version_id, size_bytes, at in copies:
        if excess_bytes > 0 and at <= now() - DAY_US:
            evicted.append(version_id)
            excess_bytes -= int(size_bytes)
    for version_id in evicted if excess_bytes <= 0 else ():
        purging.release_previews(version_id, _IS_COPY)
    return bool(excess_bytes <= 0)


def _add(is_chosen: Any) -> None:
    videos = Media.select(Media.version, Media.account_id, Value(False), Value(0), Value(0))
    columns = WantedCopy.version, WantedCopy.account_id, WantedCopy.is_played, WantedCopy.attempts, WantedCopy.due_at
    WantedCopy.insert_from(videos.where(is_chosen, Media.kind == "video"), columns).on_conflict_ignore().execute()


def _is_due(moment: int) -> Any:
    return (WantedCopy.attempts <= MAX_ATTEMPTS) & (WantedCopy.due_at <= moment)


@prepared.row(tuple[str, str])
def _next_due(after: str, moment: int, size_bytes: int, duration_ms: int) -> Any:
    return (
        WantedCopy.select(WantedCopy.account_id, WantedCopy.version)
        .join(Version)
        .join(Media, on=(Media.version == Version.version_id))
        .where(_is_due(moment), WantedCopy.account_id > after, Media.state.in_(("waiting", "ready")))
        .where(Version.size_bytes <= size_bytes, Media.duration_ms.between(1, duration_ms))
        .order_by(WantedCopy.account_id, WantedCopy.is_played.desc(), Version.size_bytes)
        .limit(1)
    )
