"""Notice when a device has deleted or overwritten a large part of a drive, and tell the owner.

A sync app whose folder was emptied or unplugged deletes everything, one request after another and without asking.
It also uploads whatever ransomware has made of the files.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, SQL, Case, fn

from cloudgrpc.core.accounts.notices import ManyDeleted, ManyOverwritten, Notice
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notices
from cloudgrpc.meta.accounts.models import Account, DeletingKey, MissingFile
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry, FormerState, Version

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person

QUIET_US = 30_000_000  # changes are counted after such a pause, so that the mail has their full number
PATIENCE_US = 600_000_000  # or after this time without a pause
WINDOW_US = 3_600_000_000  # earlier changes by the key count, too, if they are this close
# between these two, it takes a quarter of the entries or bytes
MIN_ENTRIES = 10
ALWAYS_ENTRIES = 1000
PART = 4
# fewer in this time are ordinary work, for which a full drive makes room
HELD_ENTRIES = 3
BURST_US = 120_000_000
HOLD_US = 7 * DAY_US  # unless the owner answers


@dataclass(frozen=True)
class MassChange:
    key_id: str
    device: str
    since_at: int
    entry_count: int  # this and the next: what is in the trash
    size_bytes: int
    overwritten_count: int


def note(person: Person, owner_id: str, *, is_folder: bool) -> None:
    """Have upkeep count what the person's key has deleted or overwritten. The caller must have locked the drive.

    Until then, the drive's past is held as soon as this may be a mass change.
    """
    if person.key is None or tree.keeps_no_past(person, owner_id):
        return
    device = person.key.name if person.account_id == owner_id else person.email
    key_id = person.key.key_id
    moment = now()
    _note(account_id=owner_id, key_id=key_id, device=device, moment=moment, due=moment + QUIET_US)
    if (counts_from_at := _unheld(owner_id, key_id)) is not None:
        since_at = max(counts_from_at, moment - WINDOW_US)
        if is_folder or len(_first_losses(owner_id, key_id, max(since_at, moment - BURST_US))) == HELD_ENTRIES:
            _hold(owner_id, key_id, _first_at(owner_id, key_id, since_at) or None)


def due() -> tuple[str, str] | None:
    """Return a drive and a key to `check`."""
    return _due(now(), overdue=now() - PATIENCE_US)


def check(account_id: str, key_id: str) -> None:
    """Count a key's recent changes, and report them if they are many. A key causes one mail a day at most."""
    tree.lock([account_id])
    if (row := DeletingKey.get_or_none(_is(account_id, key_id))) is None:
        return
    if row.began_at is not None and (row.since_at is None or row.since_at < now() - DAY_US):
        recent, _, is_large = _count(row, max(row.counts_from_at, row.began_at - WINDOW_US))
        if is_large:
            row.since_at = recent.since_at
            row.held_at = min(recent.since_at, row.held_at or recent.since_at)
            notices.add(Account.get_by_id(account_id).email, _notice(recent))
    if row.since_at is None:
        _close(account_id, key_id, row.counts_from_at)
        return
    left, count, _ = _count(row, row.since_at)
    if count < MIN_ENTRIES:
        _close(account_id, key_id, now())
    else:
        held_at = row.held_at if row.since_at > now() - HOLD_US else None
        update = DeletingKey.update(
            began_at=None,
            check_at=now() + DAY_US,
            since_at=row.since_at,
            held_at=held_at,
            entry_count=left.entry_count,
            size_bytes=left.size_bytes,
            overwritten_count=left.overwritten_count,
        )
        update.where(_is(account_id, key_id)).execute()


def recount(account_id: str, rewound_to: int | None = None) -> None:
    """End the reports of which nearly everything is back, or before which the whole drive was rewound."""
    for report in _reported(account_id, is_any=True):
        if rewound_to is not None and rewound_to <= report.since_at:
            _close(account_id, report.key_id, now())
        else:
            check(account_id, report.key_id)


def dismiss(person: Person, key_id: str) -> None:
    """End a report because the change was intended. The key may go on for a while."""
    tree.lock([person.account_id])
    _close(person.account_id, tree.sound(key_id), now() + WINDOW_US)


def reported(person: Person) -> list[MassChange]:
    """Return the open reports. One of deletions ends when none of them is in the trash. A key gets none."""
    return [] if person.key else _reported(person.account_id, is_any=False)


def _close(account_id: str, key_id: str, counts_from_at: int) -> None:
    """End a report and its hold. The row stays while it keeps changes from being counted again."""
    query: Any = DeletingKey.delete()
    if (check_at := counts_from_at + WINDOW_US) > now():
        query = DeletingKey.update(
            began_at=None, since_at=None, held_at=None, counts_from_at=counts_from_at, check_at=check_at
        )
    query.where(_is(account_id, key_id)).execute()


def _notice(change: MassChange) -> Notice:
    if change.overwritten_count > change.entry_count:
        return ManyOverwritten(device=change.device, count=change.overwritten_count)
    return ManyDeleted(device=change.device, count=change.entry_count, bytes=change.size_bytes)


def _is(account_id: str, key_id: str) -> Any:
    return (DeletingKey.account == account_id) & (DeletingKey.key_id == key_id)


def _trashed(account_id: Any, key_id: Any, since_at: Any) -> Any:
    is_in_trash = (Entry.account == account_id) & Entry.trashed_at.is_null(False)
    return is_in_trash & (Entry.trashed_at >= since_at) & (Entry.trashed_by == key_id)


def _changed(account_id: str, key_id: str, since_at: int) -> Any:
    return (FormerState.key_id == key_id) & (FormerState.account == account_id) & (FormerState.ended_at >= since_at)


def _count(row: DeletingKey, since_at: int) -> tuple[MassChange, int, bool]:
    """Return what is left of the key's changes since a moment, their number, and whether that is much.

    The number includes the files that a full drive has refused to overwrite. They would follow when the hold ends.
    """
    which = row.account_id, row.key_id, since_at
    query = tree.entries_of(tree.below(_trashed(*which)), fn.COUNT(Entry.entry_id), fn.SUM(Version.size_bytes))
    ((count, size),) = rows(query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id)))
    overwritten, gone, overwritten_bytes = (int(one or 0) for one in _overwritten(*which)[0])
    change = MassChange(row.key_id, row.device, _first_at(*which) or since_at, int(count), int(size or 0), overwritten)
    refused = _refused(*which) if overwritten >= HELD_ENTRIES else 0
    count = change.entry_count + overwritten + refused
    account = Account.get_by_id(row.account_id)
    if count < MIN_ENTRIES or not account.root_id:
        return change, count, False
    before_bytes = change.size_bytes + Entry.get_by_id(account.root_id).total_bytes
    is_part = count * PART >= account.entry_count or (change.size_bytes + overwritten_bytes) * PART > before_bytes
    return change, count, is_part or count >= ALWAYS_ENTRIES or gone >= MIN_ENTRIES or refused > 0


def _refused(account_id: str, key_id: str, since_at: int) -> int:
    """Count the device's uploads that lacked storage, and have the name of an existing file."""
    its = (MissingFile.key == key_id) & (MissingFile.account == account_id) & (MissingFile.refused_at >= since_at)
    names = MissingFile.select(MissingFile.name).where(its, MissingFile.quota_bytes.is_null(False))
    is_file = (Entry.account == account_id) & (Entry.kind == "file") & Entry.parent.is_null(False)
    query = Entry.select(fn.COUNT(Entry.name.distinct())).where(is_file, Entry.name.in_(names))
    return int(query.scalar()) if names.exists() else 0


@prepared.rows(tuple[int, prepared.Sum, prepared.Sum])
def _overwritten(account_id: str, key_id: str, since_at: int) -> Any:
    """Count the files that have none of the versions that the key replaced, those that kept none, and the bytes."""
    is_kept = (Version.version_id == FormerState.version_id) & (Version.entry == Entry.entry_id)
    files = (
        FormerState.select(fn.MAX(Version.size_bytes).alias("size_bytes"))
        .join(Entry, on=(Entry.entry_id == FormerState.entry_id))
        .join(Version, JOIN.LEFT_OUTER, on=is_kept)
        .where(_changed(account_id, key_id, since_at), FormerState.is_loss, Entry.parent.is_null(False))
        .group_by(FormerState.entry_id)
        .having(fn.MIN(Case(None, [(FormerState.version_id != Entry.version_id, 1)], 0)) == 1)
    )
    count = fn.COUNT(SQL("*"))
    return Entry.select(count, count - fn.COUNT(files.c.size_bytes), fn.SUM(files.c.size_bytes)).from_(files)


@prepared.row(int)
def _unheld(account_id: str, key_id: str) -> Any:
    return DeletingKey.select(DeletingKey.counts_from_at).where(_is(account_id, key_id), DeletingKey.held_at.is_null())


@prepared.rows(str)
def _first_losses(account_id: str, key_id: str, since_at: int) -> Any:
    query = FormerState.select(FormerState.entry_id).distinct()
    return query.where(_changed(account_id, key_id, since_at), FormerState.is_loss).limit(HELD_ENTRIES)


@prepared.number
def _first_at(account_id: str, key_id: str, since_at: int) -> Any:
    return FormerState.select(fn.MIN(FormerState.ended_at)).where(_changed(account_id, key_id, since_at))


@prepared.change
def _hold(account_id: str, key_id: str, held_at: int | None) -> Any:
    return DeletingKey.update(held_at=held_at).where(_is(account_id, key_id))


@prepared.change
def _note(account_id: str, key_id: str, device: str, moment: int, due: int) -> Any:
    return DeletingKey.insert(
        account=account_id, key_id=key_id, device=device, began_at=moment, check_at=due
    ).on_conflict(
        conflict_target=[DeletingKey.account, DeletingKey.key_id],
        update={"began_at": fn.COALESCE(DeletingKey.began_at, moment), "check_at": due},
    )


@prepared.row(tuple[str, str])
def _due(moment: int, overdue: int) -> Any:
    query = DeletingKey.select(DeletingKey.account, DeletingKey.key_id)
    return query.where((DeletingKey.check_at <= moment) | (DeletingKey.began_at <= overdue)).limit(1)


@prepared.rows(MassChange)
def _reported(account_id: str, *, is_any: bool) -> Any:
    return (
        DeletingKey.select(
            DeletingKey.key_id,
            DeletingKey.device,
            DeletingKey.since_at,
            DeletingKey.entry_count,
            DeletingKey.size_bytes,
            DeletingKey.overwritten_count,
        )
        .where(
            DeletingKey.account == account_id,
            DeletingKey.since_at.is_null(False),
            (DeletingKey.overwritten_count >= HELD_ENTRIES)
            | is_any
            | fn.EXISTS(
                Entry.select(Entry.entry_id).where(
                    _trashed(DeletingKey.account, DeletingKey.key_id, DeletingKey.since_at)
                )
            ),
        )
        .order_by(DeletingKey.key_id)
    )
