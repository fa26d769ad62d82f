"""Claim the preview jobs of file versions and record their results.

Every version whose `Media.state` is "waiting" has a job in the queue. The job's lease stops two gateways from
generating the same previews. Its fault count limits the attempts on a file that crashes the decoder or the whole
machine.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.jobs import CRASHED, PREVIEW, VIDEO_COPY
from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.encryption import plain_data
from cloudgrpc.gateway.meta.files import purging, tree
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.photos import locations, media, photo_dates
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.prepared import insert_row, update_row
from cloudgrpc.gateway.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import Expression, ModelSelect, ModelUpdate, Select

    from cloudgrpc.gateway.meta.encryption.plain_data import EncryptedChunk

# The number of decoder fingerprints to remember, since the gateways in a cluster may have different decoders.
MAX_DECODER_FINGERPRINTS = 50


@dataclass(frozen=True)
class ClaimedMediaJob:
    """A version that this gateway is generating previews or a small video copy for."""

    version_id: str
    owner_id: str
    kind: str
    name: str
    size_bytes: int
    attempt: queue.JobAttempt

    @property
    def is_wary(self) -> bool:
        """Whether this is the last attempt after crashes, which skips full decoding.

        See `decoder.messages.Request`.
        """
        attempt = self.attempt
        return attempt.reason == CRASHED and attempt.kind.is_exhausted(attempt.faults + 1)


@dataclass(frozen=True)
class DecodedMetadata:
    """The metadata that a decoder read from a file. `taken` lists the file's dates, most trusted first."""

    width: int
    height: int
    duration_ms: int
    taken: Sequence[str]
    is_transposed: bool = False
    is_motion: bool = False
    # From `locations.encrypt`.
    location: str = ""


@dataclass(frozen=True)
class StoredRendition:
    """A thumbnail, preview or video copy chunk that the nodes have acknowledged."""

    position: int
    length: int
    chunk: EncryptedChunk


def claim(version_id: str, *, is_urgent: bool = False) -> ClaimedMediaJob | None:
    """Start an attempt, or return None if the version isn't waiting or its job is running or not due.

    An urgent attempt (one that a user is waiting for) skips the backoff.
    """
    waiting = _lock_if_waiting(version_id)
    if waiting is None:
        # Keep a job that was given up, because the admin warning depends on it.
        job = queue.get_state(PREVIEW, version_id)
        if job and job.given_up_at is None:
            queue.remove(PREVIEW, version_id)
        return None
    owner_id, kind = waiting
    ((entry_id, name, size_bytes),) = _get_version_details(version_id)
    if not tree.is_retained(entry_id):
        give_up(version_id)
        return None
    attempt = queue.claim(PREVIEW, version_id, is_urgent=is_urgent, on_give_up=lambda: _stop_waiting(version_id))
    if attempt is None:
        return None
    return ClaimedMediaJob(version_id, owner_id, kind, name, size_bytes, attempt)


def give_up(version_id: str, needs: str = "") -> None:
    """Record that a version can't be decoded, or that it requires a decoder for the format `needs`."""
    _stop_waiting(version_id, needs)
    queue.remove(PREVIEW, version_id)


def finish_undecoded(claimed: ClaimedMediaJob, metadata: DecodedMetadata, needs: str) -> None:
    """Call `give_up`, and save the metadata that could be read without a decoder."""
    tree.lock([claimed.owner_id])
    give_up(claimed.version_id, needs)
    location = locations.location_unless_locked(claimed.owner_id, claimed.version_id, metadata.location)
    update_row(
        Media.version,
        claimed.version_id,
        duration_ms=metadata.duration_ms,
        is_motion=metadata.is_motion,
        location=location,
    )
    photo_dates.refresh_date(claimed.version_id, metadata.taken)


def retry() -> int:
    """Requeue failed previews, video copies and sidecar files.

    Return the number of previews and video copies requeued.
    """
    count = int(Media.update(state="waiting").where(Media.state == "failed").execute())
    media.queue_waiting()
    media.queue_unread_sidecars()
    return count + queue.restart_given_up(VIDEO_COPY)


def register_decoders(fingerprint: str) -> int:
    """Call `retry`, unless a gateway has already reported this set of decoders."""
    # A fingerprint identifies a gateway's set of decoders. A new set may be able to read files that failed before.
    known = locked(Cluster.select(Cluster.decoders)).scalar().split()
    if fingerprint in known:
        return 0
    Cluster.update(decoders=" ".join([*known[-MAX_DECODER_FINGERPRINTS:], fingerprint])).execute()
    return retry()


def filter_unsupported(formats: Sequence[str]) -> list[str]:
    """Return the formats in `formats` that have versions marked as unsupported."""
    return [needs for needs in formats if _is_any_unsupported(needs)]


def resume(needs: str) -> int:
    """Requeue a format's versions now that its decoder is installed, and return how many there are."""
    is_set_aside = (Media.state == "unsupported") & (Media.needs == needs)
    count = int(Media.update(state="waiting", needs="").where(is_set_aside).execute())
    media.queue_waiting()
    return count


def plan_chunks(chunks: Sequence[tuple[str, int]], *, is_sealed: bool) -> None:
    """Record chunks and their lengths before sending them, so garbage collection finds them after a crash."""
    for chunk_id, length in chunks:
        plain_data.plan_chunk(chunk_id, length, is_sealed=is_sealed)


def finish(
    claimed: ClaimedMediaJob, metadata: DecodedMetadata, renditions: Sequence[StoredRendition], grace_us: int
) -> bool:
    """Attach a version's thumbnail and preview as extents, replacing any earlier ones, and save `metadata`.

    Return False if it's too late, leaving the chunks to garbage collection. That happens if the version was deleted or
    is no longer waiting, if a chunk has no copy, or if a chunk was planned more than `grace_us` ago, after which
    garbage collection may delete it.
    """
    version_id = claimed.version_id
    # The lock stops the version from being copied or purged concurrently.
    tree.lock([claimed.owner_id])
    if not confirm_chunks(version_id, renditions, grace_us) or _lock_if_waiting(version_id) is None:
        return False
    if _has_previews(version_id):
        purging.release_previews(version_id, Extent.position.in_(list(POSITIONS.values())))
    attach_chunks(version_id, renditions)
    update_row(
        Media.version,
        version_id,
        state="ready",
        width=metadata.width,
        height=metadata.height,
        duration_ms=metadata.duration_ms,
        is_transposed=metadata.is_transposed,
        is_motion=metadata.is_motion,
        location=locations.location_unless_locked(claimed.owner_id, version_id, metadata.location),
    )
    photo_dates.refresh_date(version_id, metadata.taken)
    # The gateway's thumbnail replaces any thumbnail that a client uploaded.
    plain_data.drop_thumbnail(version_id)
    queue.remove(PREVIEW, version_id)
    return True


def confirm_chunks(version_id: str, renditions: Sequence[StoredRendition], grace_us: int) -> bool:
    """Record the copies of new chunks, and return whether the chunks can still be attached to the version."""
    # Build a list to avoid short-circuiting: every chunk's copies must be recorded, even if an earlier chunk is
    # unusable.
    are_usable = [_record_copies(rendition, grace_us) for rendition in renditions]
    if not all(are_usable):
        return False
    return any(tree.is_retained(entry_id) for entry_id, _, _ in _get_version_details(version_id))


def attach_chunks(version_id: str, renditions: Sequence[StoredRendition]) -> None:
    """Attach confirmed chunks to a version as extents."""
    for rendition in renditions:
        chunk_id = rendition.chunk.chunk_id
        insert_row(Extent, version=version_id, position=rendition.position, chunk=chunk_id, length=rendition.length)
        update_row(Chunk.chunk_id, chunk_id, unreferenced_at=None)


def _record_copies(rendition: StoredRendition, grace_us: int) -> bool:
    """Record a new chunk's copies. Return False if it has none or garbage collection may be deleting it."""
    planned_at = _lock_planned(rendition.chunk.chunk_id)
    if planned_at is None:
        return False
    has_copies = plain_data.record_copies(rendition.chunk)
    return bool(has_copies) and now() - planned_at < grace_us


def _stop_waiting(version_id: str, needs: str = "") -> None:
    # A version that is being reprocessed keeps its existing thumbnail and preview.
    if _has_previews(version_id):
        _set_state_if_waiting(version_id, state="ready", needs="")
    else:
        _set_state_if_waiting(version_id, state="unsupported" if needs else "failed", needs=needs)


def _is_waiting(version_id: str) -> Expression:
    return (Media.version == version_id) & (Media.state == "waiting")


@prepared.row(tuple[str, str])
def _lock_if_waiting(version_id: str) -> Select:
    return locked(Media.select(Media.account_id, Media.kind).where(_is_waiting(version_id)))


@prepared.rows(tuple[str, str, int])
def _get_version_details(version_id: str) -> ModelSelect[Version]:
    query = Version.select(Entry.entry_id, Entry.name, Version.size_bytes)
    return query.join(Entry).where(Version.version_id == version_id)


@prepared.change
def _set_state_if_waiting(version_id: str, state: str, needs: str) -> ModelUpdate:
    return Media.update(state=state, needs=needs).where(_is_waiting(version_id))


@prepared.exists
def _has_previews(version_id: str) -> ModelSelect[Extent]:
    return Extent.select(Extent.chunk).where(Extent.version == version_id, Extent.position == POSITIONS["thumbnail"])


@prepared.exists
def _is_any_unsupported(needs: str) -> ModelSelect[Media]:
    return Media.select(Media.version).where(Media.state == "unsupported", Media.needs == needs).limit(1)


@prepared.row(int | None)
def _lock_planned(chunk_id: str) -> Select:
    return locked(Chunk.select(Chunk.unreferenced_at).where(Chunk.chunk_id == chunk_id))
