"""Hand out the versions that wait for previews, and record what became of them.

An attempt is counted before it begins, and holds its version for LEASE_US. So two gateways do not make the same
previews, and a file that ends the decoder, or the whole machine, is given up after MAX_ATTEMPTS and
a wary one.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.encryption import plain_data
from cloudgrpc.meta.files import purging, tree
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.photos import dating
from cloudgrpc.meta.photos.models import Media
from cloudgrpc.meta.prepared import insert_row, update_row
from cloudgrpc.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.encryption.plain_data import Sealed

MAX_ATTEMPTS = 3
KNOWN_DECODERS = 50  # gateways may have different ones
LEASE_US = 240_000_000  # longer than any attempt, and than any other wait


@dataclass(frozen=True)
class Claimed:
    """A version whose previews this gateway is making."""

    version_id: str
    owner_id: str
    kind: str
    name: str
    size_bytes: int
    is_wary: bool = False  # as in `decoder.messages.Request`


@dataclass(frozen=True)
class Facts:
    width: int
    height: int
    duration_ms: int
    taken: Sequence[str]  # the dates in the file, the most trusted first
    is_transposed: bool = False
    is_motion: bool = False


@dataclass(frozen=True)
class Picture:
    """A thumbnail, a preview or a chunk of a video's copy that nodes have confirmed."""

    position: int
    length: int
    chunk: Sealed


def next_account(after: str) -> str | None:
    """Return the next account in a circle that has a version which is due."""
    found = (one for start in dict.fromkeys((after, "")) for one in _next_account(after=start, moment=now()))
    return next(found, None)


def newest_waiting(account_id: str) -> str | None:
    return _newest(account_id, now())


def claim(version_id: str) -> Claimed | None:
    """Begin an attempt. Return None if the version does not wait, or if another attempt is running.

    A version that only rests after a postponement is taken too, because somebody may be asking for it.
    """
    if (row := _waiting(version_id)) is None:
        return None
    account_id, kind, attempts, due_at = row
    if attempts and now() < due_at <= now() + LEASE_US:
        return None
    ((entry_id, name, size_bytes),) = _about(version_id)
    if attempts > MAX_ATTEMPTS or not tree.is_kept(entry_id):
        give_up(version_id)
        return None
    update_row(Media.version, version_id, attempts=attempts + 1, due_at=now() + LEASE_US)
    return Claimed(version_id, account_id, kind, name, size_bytes, attempts == MAX_ATTEMPTS)


def release(version_id: str, rest_us: int = 0, *, is_counted: bool) -> None:
    """End an attempt without a result. It counts only if the file may be to blame."""
    _release(version_id, due_at=now() + rest_us if rest_us else 0, refund=int(not is_counted))


def give_up(version_id: str, needs: str = "") -> None:
    """Record that a version cannot be decoded, or only with a program for the format `needs`."""
    if _has_pictures(version_id):  # of an earlier reading
        _end(version_id, state="ready", needs="")
    else:
        _end(version_id, state="unsupported" if needs else "failed", needs=needs)


def finish_undecoded(claimed: Claimed, facts: Facts, needs: str) -> None:
    """Do as `give_up`, and record what was read without a decoder."""
    tree.lock([claimed.owner_id])
    give_up(claimed.version_id, needs)
    update_row(Media.version, claimed.version_id, duration_ms=facts.duration_ms, is_motion=facts.is_motion)
    dating.redate(claimed.version_id, facts.taken)


def retry() -> int:
    """Let the versions wait again that could not be decoded. Return their number."""
    return int(Media.update(state="waiting").where(Media.state == "failed").execute())


def note_decoders(fingerprint: str) -> int:
    """Do as `retry`, unless a gateway has had these decoders before."""
    known = locked(Cluster.select(Cluster.decoders)).scalar().split()
    if fingerprint in known:
        return 0
    Cluster.update(decoders=" ".join([*known[-KNOWN_DECODERS:], fingerprint])).execute()
    return retry()


def unsupported(formats: Sequence[str]) -> list[str]:
    """Return those of the formats for which versions have been set aside."""
    return [needs for needs in formats if _unsupported(needs)]


def resume(needs: str) -> int:
    """Let the versions of a format wait again, because its program is installed. Return their number."""
    return int(
        Media.update(state="waiting", needs="").where(Media.state == "unsupported", Media.needs == needs).execute()
    )


def plan(chunks: Sequence[tuple[str, int]], *, is_sealed: bool) -> None:
    """Record chunks with their lengths before they are sent, so that garbage collection finds them after a crash."""
    for chunk_id, length in chunks:
        plain_data.plan(chunk_id, length, is_sealed=is_sealed)


def finish(claimed: Claimed, facts: Facts, pictures: Sequence[Picture], grace_us: int) -> bool:
    """Make the pictures extents of their version. Return False if it is too late; garbage collection takes them."""
    tree.lock([claimed.owner_id])  # against a copy or a purge of the version
    version_id = claimed.version_id
    if not (confirm(version_id, pictures, grace_us) and _waiting(version_id)):
        return False
    if _has_pictures(version_id):
        purging.release_previews(version_id, Extent.position.in_(list(POSITIONS.values())))
    attach(version_id, pictures)
    update_row(
        Media.version,
        version_id,
        state="ready",
        attempts=0,
        due_at=0,
        width=facts.width,
        height=facts.height,
        duration_ms=facts.duration_ms,
        is_transposed=facts.is_transposed,
        is_motion=facts.is_motion,
    )
    dating.redate(version_id, facts.taken)
    plain_data.drop_thumbnail(version_id)  # a client's
    return True


def confirm(version_id: str, pictures: Sequence[Picture], grace_us: int) -> bool:
    """Record the copies of new chunks, and return whether these may still become extents of the version."""
    planned = [_planned(picture.chunk.chunk_id) for picture in pictures]
    copies = [at is not None and plain_data.note_stored(one.chunk) for at, one in zip(planned, pictures, strict=True)]
    if not all(copies) or any(at is None or now() - at >= grace_us for at in planned):
        return False
    return any(tree.is_kept(entry_id) for entry_id, *_ in _about(version_id))


def attach(version_id: str, pictures: Sequence[Picture]) -> None:
    for one in pictures:
        insert_row(Extent, version=version_id, position=one.position, chunk=one.chunk.chunk_id, length=one.length)
        update_row(Chunk.chunk_id, one.chunk.chunk_id, unreferenced_at=None)


def _is_due(moment: int) -> Any:
    # A moment beyond any lease comes from a clock that was ahead.
    is_held = (Media.due_at > moment) & (Media.due_at - LEASE_US <= moment)
    return (Media.state == "waiting") & ~is_held


def _is_waiting(version_id: str) -> Any:
    return (Media.version == version_id) & (Media.state == "waiting")


@prepared.rows(str)
def _next_account(after: str, moment: int) -> Any:
    query = Media.select(Media.account_id).where(_is_due(moment), Media.account_id > after)
    return query.order_by(Media.account_id).limit(1)


@prepared.row(str)
def _newest(account_id: str, moment: int) -> Any:
    query = Media.select(Media.version).where(_is_due(moment), Media.account_id == account_id)
    return query.order_by(Media.taken_at.desc()).limit(1)


@prepared.row(tuple[str, str, int, int])
def _waiting(version_id: str) -> Any:
    query = Media.select(Media.account_id, Media.kind, Media.attempts, Media.due_at)
    return locked(query.where(_is_waiting(version_id)))


@prepared.rows(tuple[str, str, int])
def _about(version_id: str) -> Any:
    query = Version.select(Entry.entry_id, Entry.name, Version.size_bytes)
    return query.join(Entry).where(Version.version_id == version_id)


@prepared.change
def _release(version_id: str, due_at: int, refund: int) -> Any:
    query = Media.update(due_at=due_at, attempts=Media.attempts - refund)
    return query.where(_is_waiting(version_id), Media.attempts > 0)


@prepared.change
def _end(version_id: str, state: str, needs: str) -> Any:
    return Media.update(state=state, needs=needs, attempts=0, due_at=0).where(_is_waiting(version_id))


@prepared.exists
def _has_pictures(version_id: str) -> Any:
    return Extent.select(Extent.chunk).where(Extent.version == version_id, Extent.position == POSITIONS["thumbnail"])


@prepared.exists
def _unsupported(needs: str) -> Any:
    return Media.select(Media.version).where(Media.state == "unsupported", Media.needs == needs).limit(1)


@prepared.row(int | None)
def _planned(chunk_id: str) -> Any:
    return locked(Chunk.select(Chunk.unreferenced_at).where(Chunk.chunk_id == chunk_id))
