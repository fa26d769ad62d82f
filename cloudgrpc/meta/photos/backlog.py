"""Take the jobs of versions that wait for previews, and record what became of them.

Each version whose `Media.state` is "waiting" has a job in the queue. Its lease keeps two gateways from making the same
previews, and its count of faults ends the attempts at a file that crashes the decoder or the whole machine.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.jobs import CRASHED, PREVIEW, VIDEO_COPY
from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.encryption import plain_data
from cloudgrpc.meta.files import purging, tree
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.photos import dating, media
from cloudgrpc.meta.photos.models import Media
from cloudgrpc.meta.prepared import insert_row, update_row
from cloudgrpc.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.encryption.plain_data import Sealed

# The gateways of one drive may have different decoders, so this many fingerprints are remembered.
KNOWN_DECODERS = 50


@dataclass(frozen=True)
class Claimed:
    """A version whose previews or small copy this gateway is making."""

    version_id: str
    owner_id: str
    kind: str
    name: str
    size_bytes: int
    attempt: queue.Attempt

    @property
    def is_wary(self) -> bool:
        """Whether this is the last attempt after crashes. It avoids full decoding, see `decoder.messages.Request`."""
        attempt = self.attempt
        return attempt.reason == CRASHED and attempt.kind.is_exhausted(attempt.faults + 1)


@dataclass(frozen=True)
class Facts:
    """What a decoder has read from a file. `taken` has the dates in the file, the most trusted first."""

    width: int
    height: int
    duration_ms: int
    taken: Sequence[str]
    is_transposed: bool = False
    is_motion: bool = False


@dataclass(frozen=True)
class Picture:
    """A thumbnail, a preview or a chunk of a video's copy that nodes have confirmed."""

    position: int
    length: int
    chunk: Sealed


def claim(version_id: str, *, is_urgent: bool = False) -> Claimed | None:
    """Begin an attempt. Return None if the version does not wait, if its job is not due, or if it is running.

    An urgent attempt, for which somebody is waiting, does not wait for the backoff.
    """
    waiting = _lock_if_waiting(version_id)
    if waiting is None:
        # A job that was given up stays for the operator's warning.
        job = queue.state(PREVIEW, version_id)
        if job and job.given_up_at is None:
            queue.remove(PREVIEW, version_id)
        return None
    owner_id, kind = waiting
    ((entry_id, name, size_bytes),) = _about(version_id)
    if not tree.is_kept(entry_id):
        give_up(version_id)
        return None
    attempt = queue.take(PREVIEW, version_id, is_urgent=is_urgent, on_give_up=lambda: _stop_waiting(version_id))
    if attempt is None:
        return None
    return Claimed(version_id, owner_id, kind, name, size_bytes, attempt)


def note_crash(claimed: Claimed) -> None:
    """Record that the decoder crashed or took too long. Somebody may be waiting, so the next attempt is due at once."""
    queue.fail(claimed.attempt, CRASHED, is_fault=True, delay_us=0)


def give_up(version_id: str, needs: str = "") -> None:
    """Record that a version cannot be decoded, or only with a program for the format `needs`."""
    _stop_waiting(version_id, needs)
    queue.remove(PREVIEW, version_id)


def finish_undecoded(claimed: Claimed, facts: Facts, needs: str) -> None:
    """Do as `give_up`, and record what was read without a decoder."""
    tree.lock([claimed.owner_id])
    give_up(claimed.version_id, needs)
    update_row(Media.version, claimed.version_id, duration_ms=facts.duration_ms, is_motion=facts.is_motion)
    dating.redate(claimed.version_id, facts.taken)


def retry() -> int:
    """Queue the failed previews, copies of videos and side files again. Return the number of previews and copies."""
    count = int(Media.update(state="waiting").where(Media.state == "failed").execute())
    media.queue_waiting()
    media.queue_unread_side_files()
    return count + queue.restart_given_up(VIDEO_COPY)


def note_decoders(fingerprint: str) -> int:
    """Do as `retry`, unless a gateway has had these decoders before."""
    # A fingerprint stands for a gateway's set of decoders. Another set may read the files that have failed so far.
    known = locked(Cluster.select(Cluster.decoders)).scalar().split()
    if fingerprint in known:
        return 0
    Cluster.update(decoders=" ".join([*known[-KNOWN_DECODERS:], fingerprint])).execute()
    return retry()


def unsupported(formats: Sequence[str]) -> list[str]:
    """Return those of the formats for which versions have been set aside."""
    return [needs for needs in formats if _is_any_unsupported(needs)]


def resume(needs: str) -> int:
    """Queue the versions of a format again, because its program is installed now. Return their number."""
    is_set_aside = (Media.state == "unsupported") & (Media.needs == needs)
    count = int(Media.update(state="waiting", needs="").where(is_set_aside).execute())
    media.queue_waiting()
    return count


def plan(chunks: Sequence[tuple[str, int]], *, is_sealed: bool) -> None:
    """Record chunks with their lengths before they are sent, so that garbage collection finds them after a crash."""
    for chunk_id, length in chunks:
        plain_data.plan(chunk_id, length, is_sealed=is_sealed)


def finish(claimed: Claimed, facts: Facts, pictures: Sequence[Picture], grace_us: int) -> bool:
    """Make the pictures extents of their version. Return False if it is too late; garbage collection takes them.

    The pictures are the version's thumbnail and preview, and replace earlier ones. `facts` are stored with them. It is
    too late if the version is deleted or no longer waits, or if a chunk has no copy or was planned more than `grace_us`
    ago, after which garbage collection may delete it.
    """
    version_id = claimed.version_id
    # The lock keeps the version from being copied or purged meanwhile.
    tree.lock([claimed.owner_id])
    if not confirm(version_id, pictures, grace_us) or _lock_if_waiting(version_id) is None:
        return False
    if _has_pictures(version_id):
        purging.release_previews(version_id, Extent.position.in_(list(POSITIONS.values())))
    attach(version_id, pictures)
    update_row(
        Media.version,
        version_id,
        state="ready",
        width=facts.width,
        height=facts.height,
        duration_ms=facts.duration_ms,
        is_transposed=facts.is_transposed,
        is_motion=facts.is_motion,
    )
    dating.redate(version_id, facts.taken)
    # The gateway's thumbnail replaces the one that a client may have sent.
    plain_data.drop_thumbnail(version_id)
    queue.remove(PREVIEW, version_id)
    return True


def confirm(version_id: str, pictures: Sequence[Picture], grace_us: int) -> bool:
    """Record the copies of new chunks, and return whether the chunks may still become extents of the version."""
    # This is a list, because the copies of every chunk must be recorded, also after one chunk has proved unusable.
    are_usable = [_record_copies(picture, grace_us) for picture in pictures]
    if not all(are_usable):
        return False
    return any(tree.is_kept(entry_id) for entry_id, _, _ in _about(version_id))


def attach(version_id: str, pictures: Sequence[Picture]) -> None:
    """Make confirmed chunks extents of a version."""
    for picture in pictures:
        chunk_id = picture.chunk.chunk_id
        insert_row(Extent, version=version_id, position=picture.position, chunk=chunk_id, length=picture.length)
        update_row(Chunk.chunk_id, chunk_id, unreferenced_at=None)


def _record_copies(picture: Picture, grace_us: int) -> bool:
    """Record a new chunk's copies. Return False if it has none, or if garbage collection may have begun to take it."""
    planned_at = _lock_planned(picture.chunk.chunk_id)
    if planned_at is None:
        return False
    has_copies = plain_data.note_stored(picture.chunk)
    return bool(has_copies) and now() - planned_at < grace_us


def _stop_waiting(version_id: str, needs: str = "") -> None:
    # A version that is being read again keeps the pictures of its earlier reading.
    if _has_pictures(version_id):
        _end_waiting(version_id, state="ready", needs="")
    else:
        _end_waiting(version_id, state="unsupported" if needs else "failed", needs=needs)


def _is_waiting(version_id: str) -> Any:
    return (Media.version == version_id) & (Media.state == "waiting")


@prepared.row(tuple[str, str])
def _lock_if_waiting(version_id: str) -> Any:
    return locked(Media.select(Media.account_id, Media.kind).where(_is_waiting(version_id)))


@prepared.rows(tuple[str, str, int])
def _about(version_id: str) -> Any:
    query = Version.select(Entry.entry_id, Entry.name, Version.size_bytes)
    return query.join(Entry).where(Version.version_id == version_id)


@prepared.change
def _end_waiting(version_id: str, state: str, needs: str) -> Any:
    return Media.update(state=state, needs=needs).where(_is_waiting(version_id))


@prepared.exists
def _has_pictures(version_id: str) -> Any:
    return Extent.select(Extent.chunk).where(Extent.version == version_id, Extent.position == POSITIONS["thumbnail"])


@prepared.exists
def _is_any_unsupported(needs: str) -> Any:
    return Media.select(Media.version).where(Media.state == "unsupported", Media.needs == needs).limit(1)


@prepared.row(int | None)
def _lock_planned(chunk_id: str) -> Any:
    return locked(Chunk.select(Chunk.unreferenced_at).where(Chunk.chunk_id == chunk_id))
