"""Track the timelines on the nodes that this database doesn't follow, and when each one expires.

A timeline is a branch of the change log, such as one left by a database rollback (see `core.backups.timelines`).
Timelines don't expire while the server is read-only, because the admin may still choose to restore one. After that,
each is kept until its files have been copied or given up, unless the admin went back to an earlier point of it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from peewee import ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.timelines import LogPoint
from cloudgrpc.errors import FilesNotRecovered
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups import change_log, revocations
from cloudgrpc.gateway.meta.backups.models import AbandonedTimeline, Backup, SettledTimeline
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import Cluster

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.backups.timelines import TimelineDivergence

_POINT_DECODER = msgspec.json.Decoder(LogPoint)


@prepared.rows(AbandonedTimeline)
def list_newest_first() -> ModelSelect[AbandonedTimeline]:
    return AbandonedTimeline.select().order_by(AbandonedTimeline.generation.desc(), AbandonedTimeline.position.desc())


def decode_point(row: AbandonedTimeline) -> LogPoint:
    return _POINT_DECODER.decode(row.point)


def find_containing(point: LogPoint, recorded: Iterable[AbandonedTimeline]) -> AbandonedTimeline | None:
    """Return the recorded timeline that a point belongs to."""
    return next((row for row in recorded if decode_point(row).includes(point)), None)


def add(
    divergence: TimelineDivergence,
    *,
    is_reported: bool,
    is_reported_on_opening: bool = False,
    is_kept: bool = True,
    expires_at: int | None = None,
    hold_id: str = "",
) -> None:
    """Record a timeline, replacing any rows for earlier parts of it that were found on other nodes."""
    point = divergence.point
    # A row with the same position was a placeholder for the timeline while it couldn't be read.
    earlier = [
        row for row in list_newest_first() if row.position == point.position or point.includes(decode_point(row))
    ]
    # An admin who has let one part of a timeline go doesn't want the rest either.
    was_let_go = any(row.expires_at is not None and not (row.is_kept or row.has_no_files_left) for row in earlier)
    AbandonedTimeline.delete().where(AbandonedTimeline.position.in_([row.position for row in earlier])).execute()
    AbandonedTimeline.create(
        position=point.position,
        point=msgspec.json.encode(point).decode(),
        generation=divergence.generation,
        restore_name=divergence.restore_name,
        made_at=divergence.made_at,
        replayed_until_at=max([divergence.forked_at, *(row.replayed_until_at for row in earlier)]),
        is_reported=is_reported or any(row.is_reported for row in earlier),
        expires_at=expires_at,
        hold_id=hold_id,
        is_reported_on_opening=is_reported_on_opening,
        is_kept=is_kept and not (was_let_go or _is_settled(point)),
        copied_count=sum(row.copied_count for row in earlier),
    )
    if expires_at is not None:
        events.record(kinds.TimelineAbandoned(made_at=divergence.made_at, expires_at=expires_at))
        _record_settled()


def _is_settled(point: LogPoint) -> bool:
    return any(_POINT_DECODER.decode(row.point).includes(point) for row in SettledTimeline.select())


def _record_settled() -> None:
    settled = AbandonedTimeline.select(AbandonedTimeline.position, AbandonedTimeline.point).where(
        AbandonedTimeline.expires_at.is_null(False), ~AbandonedTimeline.is_kept
    )
    SettledTimeline.insert_from(
        settled, [SettledTimeline.position, SettledTimeline.point]
    ).on_conflict_ignore().execute()


def mark_replayed(position: str, restore_name: str) -> None:
    """Mark a timeline as fully replayed. Its newest restore point can change if a late node fills a gap."""
    change = AbandonedTimeline.update(
        is_replayed=True, replayed_until_at=AbandonedTimeline.made_at, restore_name=restore_name
    )
    change.where(AbandonedTimeline.position == position).execute()


def mark_partly_replayed(position: str, until_at: int) -> None:
    change = AbandonedTimeline.update(replayed_until_at=until_at)
    change.where(AbandonedTimeline.position == position, AbandonedTimeline.replayed_until_at < until_at).execute()


def list_undecided() -> list[AbandonedTimeline]:
    """Return the timelines that were found since the server became read-only, newest first."""
    return [row for row in list_newest_first() if row.expires_at is None]


def find_alternative() -> AbandonedTimeline | None:
    """Return the timeline that the admin of a read-only server can restore instead of the current database."""
    return next((row for row in list_undecided() if row.restore_name and (row.is_reported or _is_newer(row))), None)


def _is_newer(row: AbandonedTimeline) -> bool:
    """Return whether a timeline is newer than the database.

    A recovery also finds timelines that were abandoned earlier.
    """
    generation = Cluster.get().generation
    # Files without a writer have no generation either.
    if decode_point(row).writer and row.generation != generation:
        return bool(row.generation > generation)
    return bool(row.position > max(change_log.get_history(change_log.get_state()).values()))


def report_undecided() -> None:
    AbandonedTimeline.update(is_reported=True).where(AbandonedTimeline.expires_at.is_null()).execute()


def start_expiry(grace_us: int, hold_id: str, *, is_earlier_point: bool = False) -> None:
    """Start the expiry of the timelines found while the server was read-only, now that it accepts writes.

    `hold_id` is the ID of the `Backup` row that protects their chunks. `is_earlier_point` is from `LastRestore`.
    """
    expires_at = now() + grace_us
    report = AbandonedTimeline.update(is_reported=True, is_reported_on_opening=False)
    report.where(AbandonedTimeline.is_reported_on_opening).execute()
    if not is_earlier_point:
        positions = [row.position for row in list_undecided() if not _is_settled(decode_point(row))]
        AbandonedTimeline.update(is_kept=True).where(AbandonedTimeline.position.in_(positions)).execute()
    for row in list_undecided():
        events.record(kinds.TimelineAbandoned(made_at=row.made_at, expires_at=expires_at))
    change = AbandonedTimeline.update(expires_at=expires_at, hold_id=hold_id)
    change.where(AbandonedTimeline.expires_at.is_null()).execute()
    _record_settled()


def list_expiring() -> list[AbandonedTimeline]:
    return [row for row in list_newest_first() if row.expires_at is not None and not has_expired(row)]


def list_kept() -> list[AbandonedTimeline]:
    return [row for row in list_expiring() if row.is_kept]


def list_unrecovered() -> list[AbandonedTimeline]:
    """Return the timelines that may have files that this database lacks, and haven't expired."""
    return [row for row in list_newest_first() if not (row.has_no_files_left or has_expired(row))]


def check_all_recovered() -> None:
    """Check that no timeline depends on the nodes and master keys. Raises: FilesNotRecovered.

    Which ones it needs is unknown for as long as any part of it can't be read.
    """
    if list_unrecovered():
        raise FilesNotRecovered


def count_copy(position: str) -> None:
    change = AbandonedTimeline.update(copied_count=AbandonedTimeline.copied_count + 1)
    change.where(AbandonedTimeline.position == position).execute()


def give_up(point: LogPoint | None, operator: str) -> None:
    """Let the timeline with this point expire immediately, or all unrecovered ones if it's None."""
    for row in list_unrecovered():
        if point is None or decode_point(row).includes(point):
            change = AbandonedTimeline.update(is_kept=False, expires_at=confirmed_now())
            change.where(AbandonedTimeline.position == row.position).execute()
            events.record(kinds.TimelineGivenUp(made_at=row.made_at), operator=operator)
    _record_settled()


def forget(position: str) -> None:
    AbandonedTimeline.delete().where(AbandonedTimeline.position == position).execute()


def raise_warning(position: str) -> None:
    is_expiring = AbandonedTimeline.expires_at.is_null(False)
    change = AbandonedTimeline.update(is_reported=True, has_no_files_left=False)
    change.where(AbandonedTimeline.position == position, is_expiring).execute()


def clear_warning(position: str) -> None:
    """Stop warning about a timeline whose files are back, unless its payments and revocations are still missing."""
    is_settled = AbandonedTimeline.is_replayed & AbandonedTimeline.expires_at.is_null(False)
    change = AbandonedTimeline.update(is_reported=False, has_no_files_left=True, is_kept=False)
    change.where(AbandonedTimeline.position == position, is_settled).execute()
    _record_settled()


def has_expired(row: AbandonedTimeline) -> bool:
    return row.expires_at is not None and not row.is_kept and row.expires_at <= confirmed_now()


def list_expired_positions() -> set[str]:
    return {row.position for row in list_newest_first() if has_expired(row)}


def release_expired() -> bool:
    """Clear the warnings and holds of newly expired timelines, and return whether there were any.

    Their rows are kept for as long as revocations are, so that a node that comes back online doesn't revive them.
    """
    is_old = AbandonedTimeline.expires_at < revocations.get_retention_cutoff()
    AbandonedTimeline.delete().where(is_old, ~AbandonedTimeline.is_kept).execute()
    # A timeline whose files were recovered has no warning, but its chunks are still on the nodes.
    is_unreleased = AbandonedTimeline.is_reported | (AbandonedTimeline.hold_id != "")
    is_expired = is_unreleased & ~AbandonedTimeline.is_kept & (AbandonedTimeline.expires_at <= confirmed_now())
    return bool(AbandonedTimeline.update(is_reported=False, hold_id="").where(is_expired).execute())


def list_restorable_names() -> list[str]:
    """Return the restore points of abandoned timelines that still have all their chunks."""
    intact_holds = Backup.select(Backup.backup_id).where(~Backup.is_broken)
    is_unexpired = AbandonedTimeline.is_kept | (AbandonedTimeline.expires_at > now())
    is_held = AbandonedTimeline.hold_id.in_(intact_holds) & is_unexpired
    is_awaiting_admin = AbandonedTimeline.is_reported & AbandonedTimeline.expires_at.is_null()
    query = AbandonedTimeline.select(AbandonedTimeline.restore_name).where(is_held | is_awaiting_admin)
    return [name for (name,) in rows(query)]


def get_deletion_cutoff(grace_us: int) -> int:
    """Return the cutoff time: only chunks that became unused before it may be deleted.

    A chunk that became unused after an abandoned timeline ended may belong to that timeline, so it's kept until the
    timeline expires.
    """
    now_us = confirmed_now()
    held_since_at = _get_earliest_end(now_us)
    return min(now_us - grace_us, held_since_at or now_us)


@prepared.number
def _get_earliest_end(moment: int) -> ModelSelect[AbandonedTimeline]:
    query = AbandonedTimeline.select(fn.COALESCE(fn.MIN(AbandonedTimeline.made_at), 0))
    return query.where(AbandonedTimeline.is_kept | (AbandonedTimeline.expires_at > moment))
