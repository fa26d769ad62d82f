"""Detect when a device deletes or overwrites a large part of a drive, protect the old data, and notify the owner.

A sync program whose folder was emptied or unplugged deletes everything, one request at a time, without asking. It will
also upload files that ransomware has damaged. A device is an access key or a signed-in shell.

Detection has two steps. Each loss (a deletion or overwrite) triggers a cheap check, and a burst of losses starts a hold
immediately (see `holds`). Once the device pauses (debouncing), a job counts its changes, and either reports them or
releases the hold. Counting a large folder takes a second or more, so the job does that on a reader first.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from peewee import JOIN, SQL, Case, Expression, ModelInsert, ModelSelect, ModelUpdate, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.notifications import ManyFilesDeleted, ManyFilesOverwritten, Notification
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import Account, DeletingKey, MissingFile, Session
from cloudgrpc.gateway.meta.db import now, prefer_indexes, refresh_stamps, rows
from cloudgrpc.gateway.meta.files import moved_originals, tree
from cloudgrpc.gateway.meta.files.models import Entry, FormerState, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.sharing import member_deletions
from cloudgrpc.gateway.meta.sharing.member_deletions import FolderCount

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.sharing.member_deletions import SharedFolderLoss

# How long a device must pause before its changes are counted, so that the email reports the full number.
DEBOUNCE_US = 30_000_000

# The longest wait before counting the changes of a device that never pauses.
MAX_WAIT_US = 600_000_000

# The device's earlier changes are counted too, if they fall within this window.
WINDOW_US = 3_600_000_000

# A change to fewer than `MIN_ENTRIES` entries is never reported, and a change to `ALWAYS_REPORT_ENTRIES` or more always
# is. In between, the threshold is a quarter of the entries or bytes in the drive, or in a folder that is shared with
# the device's user.
MIN_ENTRIES = 10
ALWAYS_REPORT_ENTRIES = 1000
LARGE_FRACTION = 1 / 4

MAX_NAMED_FOLDERS = 3

# `BURST_ENTRIES` losses within `BURST_US` start a hold. Fewer count as normal use, for which a full drive frees up
# storage.
BURST_ENTRIES = 3
BURST_US = 120_000_000

# How long a reported change is protected, unless the owner responds.
HOLD_US = 7 * DAY_US


@dataclass(frozen=True)
class MassChange:
    """A device's changes since a point in time that haven't been undone."""

    key_id: str
    device: str
    since_at: int
    # The number and total size of the entries in the trash.
    entry_count: int
    size_bytes: int
    overwritten_count: int


@dataclass(frozen=True)
class MassChangeReport(MassChange):
    """A mass change as it's shown to the owner."""

    # The names of the shares that any of the trashed entries were moved to, and whether that accounts for all of them.
    moved_to: list[str]
    is_all_moved: bool


@dataclass(frozen=True)
class _Tally:
    change: MassChange
    overwritten_bytes: int
    # The number of overwritten files that have no previous version left.
    unrecoverable_count: int
    # The number of overwrites rejected because the drive is full. They would go ahead as soon as the hold is released.
    refused_count: int

    @property
    def total_count(self) -> int:
        return self.change.entry_count + self.change.overwritten_count + self.refused_count


def record_loss(principal: Principal, owner_id: str, *, has_folder: bool) -> None:
    """Schedule a count of the deletions and overwrites by the person's device, and start a hold on a burst.

    The caller must have locked the drive and recorded the entries' previous states.
    """
    key_id = tree.get_device_id(principal)
    if not key_id or tree.is_history_disabled(principal, owner_id):
        return
    moment = now()
    device = _get_device_name(principal, owner_id)
    _upsert_device(account_id=owner_id, key_id=key_id, device=device, moment=moment)
    ((began_at, held_at, counts_from_at),) = _select_device_state(owner_id, key_id)
    _schedule_check(owner_id, key_id, min(moment + DEBOUNCE_US, (began_at or moment) + MAX_WAIT_US))

    if held_at is not None:
        return
    since_at = max(counts_from_at, moment - WINDOW_US)
    burst_at = max(since_at, moment - BURST_US)
    # A deleted folder may contain any number of files, so it counts as a burst by itself. The hold extends back to the
    # device's first change in the window.
    if has_folder or len(_list_first_losses(owner_id, key_id, burst_at)) == BURST_ENTRIES:
        _start_hold(owner_id, key_id, _get_first_change_at(owner_id, key_id, since_at) or None)


def record_rejected_upload(principal: Principal, folder_id: str, name: str) -> None:
    """Count an upload rejected for lack of storage, if it would overwrite a file during its device's hold.

    A hold stops a full drive from deleting previous versions, so such uploads are rejected. They still count towards
    the mass change, because they would go ahead as soon as the hold is released.
    """
    key_id = tree.get_device_id(principal)
    try:
        folder = tree.resolve_folder(principal, folder_id)
    except Missing:
        return
    if tree.find_live_child(folder.entry_id, name):
        tree.lock([folder.owner_id])
        is_held = _is_device(folder.owner_id, key_id) & DeletingKey.held_at.is_null(False)
        DeletingKey.update(refused_count=DeletingKey.refused_count + 1).where(is_held).execute()


def make_job_subject(account_id: str, key_id: str) -> str:
    """Return the subject of the job that calls `check` for a drive and a device."""
    return f"{account_id} {key_id}"


def prepare_check_job(subject: str) -> dict[str, FolderCount]:
    """Count the trashed folders that `run_check_job` may need, by ID. Call this in a read transaction."""
    account_id, _, key_id = subject.partition(" ")
    row = DeletingKey.get_or_none(_is_device(account_id, key_id))
    if row is None:
        return {}
    starts = [start for start in (row.since_at, _get_window_start(row)) if start is not None]
    return _count_trashed_folders(row, min(starts), counted={}) if starts else {}


def run_check_job(subject: str, counted: Mapping[str, FolderCount]) -> None:
    """Run `check` for the drive and device named in a job's subject."""
    account_id, _, key_id = subject.partition(" ")
    refresh_stamps()
    check(account_id, key_id, counted)


def check(account_id: str, key_id: str, counted: Mapping[str, FolderCount]) -> None:
    """Count a device's recent changes, and report them if there are many.

    Each device triggers at most one email a day. The folders in `counted` are only counted again if they have changed.
    """
    tree.lock([account_id])
    row = DeletingKey.get_or_none(_is_device(account_id, key_id))
    if row is None:
        # A backup includes the job, but not the row.
        queue.remove(jobs.MASS_CHANGE, make_job_subject(account_id, key_id))
        return
    # `since_at` is the time of the first change reported to the owner, and `began_at` is the time of the first change
    # not yet counted. Each is None if there is no such change.
    was_reported_today = row.since_at is not None and row.since_at >= now() - DAY_US
    window_start_at = _get_window_start(row)
    if window_start_at is not None and not was_reported_today:
        _report_if_large(row, window_start_at, counted)
    if row.since_at is None:
        _close_report(account_id, key_id, row.counts_from_at)
    else:
        _update_report(row, row.since_at, counted)


def recount(account_id: str, rewound_to: int | None = None) -> None:
    """Close each report whose changes have nearly all been undone, or were undone by a whole-drive rewind."""
    for report in _list_reports(account_id):
        if rewound_to is not None and rewound_to <= report.since_at:
            _close_report(account_id, report.key_id, now())
        else:
            check(account_id, report.key_id, counted={})


def dismiss(principal: Principal, key_id: str) -> None:
    """Close a report because the change was intentional. The device's changes are then ignored for a while."""
    tree.lock([principal.account_id])
    _close_report(principal.account_id, tree.replace_nul(key_id), now() + WINDOW_US)


def list_open_reports(principal: Principal) -> list[MassChangeReport]:
    """Return the person's open mass change reports. Access keys always get an empty list.

    A report about deletions is no longer open once none of the deleted entries is in the trash.
    """
    return (
        []
        if principal.key
        else [_build_report(principal.account_id, change) for change in _open_reports(principal.account_id)]
    )


def _build_report(account_id: str, change: MassChange) -> MassChangeReport:
    whereabouts = moved_originals.locate(account_id, change.key_id, change.since_at)
    names = [destination.name or destination.owner_email for destination in whereabouts.destinations]
    is_all_moved = bool(names) and not whereabouts.has_losses
    return MassChangeReport(**asdict(change), moved_to=sorted(names), is_all_moved=is_all_moved)


def _get_device_name(principal: Principal, owner_id: str) -> str:
    if principal.account_id != owner_id:
        return principal.email
    if principal.key:
        return principal.key.name
    # The session may have ended during an upload.
    return _get_session_client(tree.get_shell_id(principal)) or "shell"


def _get_window_start(row: DeletingKey) -> int | None:
    """Return how far back a count of the device's new changes looks, or None if it has no new changes."""
    return None if row.began_at is None else int(max(row.counts_from_at, row.began_at - WINDOW_US))


def _report_if_large(row: DeletingKey, since_at: int, counted: Mapping[str, FolderCount]) -> None:
    """Notify the owner of a device's changes since `since_at`, if there are many. The caller saves the row."""
    folders = _count_trashed_folders(row, since_at, counted)
    tally = _count_changes(row, since_at, folders)
    if tally.total_count < MIN_ENTRIES:
        return
    account = Account.get_by_id(row.account_id)
    losses = member_deletions.list_losses(row.account_id, row.key_id, since_at, folders, ALWAYS_REPORT_ENTRIES)
    if not _is_large(tally, account, losses):
        return
    first_at = tally.change.since_at
    row.since_at = first_at
    row.held_at = min(first_at, row.held_at or first_at)
    notifications.add(account.email, _build_notification(row.account_id, tally.change, losses))


def _is_large(tally: _Tally, account: Account, losses: Sequence[SharedFolderLoss]) -> bool:
    """Return whether a device's changes are worth reporting to the owner.

    The caller has checked that there are at least `MIN_ENTRIES` changes. One of the following must also be true:

    - There are at least `ALWAYS_REPORT_ENTRIES` changes.
    - At least `MIN_ENTRIES` files have lost their previous content.
    - Further overwrites were rejected because the drive is full.
    - The changes affect `LARGE_FRACTION` of the drive's entries or bytes.
    - A member has deleted at least `MIN_ENTRIES` entries from a shared folder, and `LARGE_FRACTION` of it.
    """
    if not account.root_id:
        return False
    if (
        tally.total_count >= ALWAYS_REPORT_ENTRIES
        or tally.unrecoverable_count >= MIN_ENTRIES
        or tally.refused_count > 0
    ):
        return True
    lost_bytes = tally.change.size_bytes + tally.overwritten_bytes
    drive_bytes = tally.change.size_bytes + Entry.get_by_id(account.root_id).total_bytes
    if tally.total_count >= account.entry_count * LARGE_FRACTION or lost_bytes > drive_bytes * LARGE_FRACTION:
        return True
    return any(
        member_deletions.is_large_for_folder(loss, LARGE_FRACTION) for loss in losses if loss.entry_count >= MIN_ENTRIES
    )


def _update_report(row: DeletingKey, since_at: int, counted: Mapping[str, FolderCount]) -> None:
    """Save what remains of a reported change until the next day's check, or close the report if little does.

    What remains are the entries that are still in the trash or still overwritten. `since_at` is the time of the first
    reported change. The hold expires `HOLD_US` after that, but the report stays open.
    """
    tally = _count_changes(row, since_at, counted)
    if tally.total_count < MIN_ENTRIES:
        _close_report(row.account_id, row.key_id, now())
        return
    is_still_held = since_at > now() - HOLD_US
    DeletingKey.update(
        began_at=None,
        since_at=since_at,
        held_at=row.held_at if is_still_held else None,
        entry_count=tally.change.entry_count,
        size_bytes=tally.change.size_bytes,
        overwritten_count=tally.change.overwritten_count,
    ).where(_is_device(row.account_id, row.key_id)).execute()
    _schedule_check(row.account_id, row.key_id, now() + DAY_US)


def _close_report(account_id: str, key_id: str, counts_from_at: int) -> None:
    """Close a device's report, release its hold, and stop counting its changes before `counts_from_at`.

    Each count looks back by `WINDOW_US`, so the row must keep that timestamp for the same length of time. A later check
    deletes the row.
    """
    needed_until_at = counts_from_at + WINDOW_US
    if needed_until_at <= now():
        DeletingKey.delete().where(_is_device(account_id, key_id)).execute()
        queue.remove(jobs.MASS_CHANGE, make_job_subject(account_id, key_id))
        return
    update = DeletingKey.update(
        began_at=None,
        since_at=None,
        held_at=None,
        refused_count=0,
        counts_from_at=counts_from_at,
    )
    if update.where(_is_device(account_id, key_id)).execute():
        _schedule_check(account_id, key_id, needed_until_at)


def _schedule_check(account_id: str, key_id: str, due_at: int) -> None:
    queue.schedule(jobs.MASS_CHANGE, make_job_subject(account_id, key_id), due_at, account_id=account_id)


def _build_notification(account_id: str, change: MassChange, losses: Sequence[SharedFolderLoss]) -> Notification:
    if change.overwritten_count > change.entry_count:
        return ManyFilesOverwritten(device=change.device, count=change.overwritten_count)
    whereabouts = moved_originals.locate(account_id, change.key_id, change.since_at)
    # The email names the owners, because a folder's name is someone else's text.
    owners = ", ".join(sorted({destination.owner_email for destination in whereabouts.destinations}))
    paths = [tree.get_owner_path(loss.folder_id) for loss in losses[:MAX_NAMED_FOLDERS]]
    if len(losses) > MAX_NAMED_FOLDERS:
        paths.append("…")
    return ManyFilesDeleted(
        device=change.device,
        count=change.entry_count,
        bytes=change.size_bytes,
        shared_folders=", ".join(paths),
        all_moved_to="" if whereabouts.has_losses else owners,
        some_moved_to=owners if whereabouts.has_losses else "",
    )


def _count_changes(row: DeletingKey, since_at: int, counted: Mapping[str, FolderCount]) -> _Tally:
    """Count a device's changes since `since_at` that haven't been undone.

    These are the entries it deleted that are still in the trash, the files that are still overwritten, and the
    overwrites that were rejected because the drive is full.
    """
    folders = _count_trashed_folders(row, since_at, counted).values()
    ((file_count, file_bytes),) = _count_trashed_files(row.account_id, row.key_id, since_at)
    ((overwritten_count, unrecoverable_count, overwritten_bytes),) = _count_overwritten(
        row.account_id, row.key_id, since_at
    )

    # A full drive rejects ordinary uploads too, so rejections only count for a device that has started overwriting
    # files.
    refused_count = 0
    if overwritten_count >= BURST_ENTRIES:
        refused_count = max(row.refused_count, _count_failed_overwrites(row.account_id, row.key_id, since_at))

    change = MassChange(
        key_id=row.key_id,
        device=row.device,
        since_at=_get_first_change_at(row.account_id, row.key_id, since_at) or since_at,
        entry_count=file_count + sum(folder.entry_count for folder in folders),
        size_bytes=int(file_bytes or 0) + sum(folder.size_bytes for folder in folders),
        overwritten_count=overwritten_count,
    )
    return _Tally(change, int(overwritten_bytes or 0), int(unrecoverable_count or 0), refused_count)


def _count_trashed_folders(
    row: DeletingKey, since_at: int, counted: Mapping[str, FolderCount]
) -> dict[str, FolderCount]:
    """Count each folder that a device has trashed since `since_at`, reusing the counts that are still valid."""
    prefer_indexes()
    stamps = dict(_list_trashed_folders(row.account_id, row.key_id, since_at))
    counts = {folder_id: count for folder_id, count in counted.items() if stamps.get(folder_id) == count.stamp}
    for folder_ids in tree.split_batches([folder_id for folder_id in stamps if folder_id not in counts]):
        trashed = tree.subtree_cte(Entry.entry_id.in_(folder_ids))
        query = tree.select_entries(trashed, trashed.c.top_id, fn.COUNT(Entry.entry_id), fn.SUM(Version.size_bytes))
        query = query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        for folder_id, entry_count, size_bytes in rows(query.group_by(trashed.c.top_id)):
            counts[folder_id] = FolderCount(stamps[folder_id], int(entry_count), int(size_bytes or 0))
    return counts


def _count_failed_overwrites(account_id: str, key_id: str, since_at: int) -> int:
    """Count the files that a sync app couldn't upload for lack of storage and whose names already exist."""
    names = MissingFile.select(MissingFile.name).where(
        MissingFile.key == key_id,
        MissingFile.account == account_id,
        MissingFile.refused_at >= since_at,
        MissingFile.quota_bytes.is_null(False),
    )
    if not names.exists():
        return 0
    is_file = (Entry.account == account_id) & (Entry.kind == "file") & Entry.parent.is_null(False)
    return int(Entry.select(fn.COUNT(Entry.name.distinct())).where(is_file, Entry.name.in_(names)).scalar())


def _is_device(account_id: str, key_id: str) -> Expression:
    return (DeletingKey.account == account_id) & (DeletingKey.key_id == key_id)


def _is_changed_by(account_id: str, key_id: str, since_at: int) -> Expression:
    return (FormerState.key_id == key_id) & (FormerState.account == account_id) & (FormerState.ended_at >= since_at)


def _reports_query(account_id: str) -> ModelSelect[DeletingKey]:
    query = DeletingKey.select(
        DeletingKey.key_id,
        DeletingKey.device,
        DeletingKey.since_at,
        DeletingKey.entry_count,
        DeletingKey.size_bytes,
        DeletingKey.overwritten_count,
    )
    is_reported = (DeletingKey.account == account_id) & DeletingKey.since_at.is_null(False)
    return query.where(is_reported).order_by(DeletingKey.key_id)


@prepared.rows(MassChange)
def _list_reports(account_id: str) -> ModelSelect[DeletingKey]:
    return _reports_query(account_id)


@prepared.rows(MassChange)
def _open_reports(account_id: str) -> ModelSelect[DeletingKey]:
    is_trashed = moved_originals.is_trashed_by(DeletingKey.account, DeletingKey.key_id, DeletingKey.since_at)
    has_trash = fn.EXISTS(Entry.select(Entry.entry_id).where(is_trashed))
    return _reports_query(account_id).where((DeletingKey.overwritten_count >= BURST_ENTRIES) | has_trash)


@prepared.rows(tuple[str, int])
def _list_trashed_folders(account_id: str, key_id: str, since_at: int) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.stamp)
    return query.where(moved_originals.is_trashed_by(account_id, key_id, since_at), Entry.kind == "folder")


@prepared.rows(tuple[int, prepared.Sum])
def _count_trashed_files(account_id: str, key_id: str, since_at: int) -> ModelSelect[Entry]:
    """Return the number and total size of the files that were trashed on their own."""
    query = Entry.select(fn.COUNT(Entry.entry_id), fn.SUM(Version.size_bytes))
    query = query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    # With `kind == "file"`, PostgreSQL may choose the `entry_files` index and read every file in the drive.
    return query.where(moved_originals.is_trashed_by(account_id, key_id, since_at), Entry.kind != "folder")


@prepared.rows(tuple[int, prepared.Sum, prepared.Sum])
def _count_overwritten(account_id: str, key_id: str, since_at: int) -> ModelSelect[Entry]:
    """Return the number of files still overwritten, how many have no replaced version left, and their bytes."""
    is_kept = (Version.version_id == FormerState.version_id) & (Version.entry == Entry.entry_id)

    # A file no longer counts as overwritten once any of its replaced versions is the newest again.
    is_replaced = Case(None, [(FormerState.version_id != Entry.version_id, 1)], 0)
    files = (
        FormerState.select(fn.MAX(Version.size_bytes).alias("size_bytes"))
        .join(Entry, on=(Entry.entry_id == FormerState.entry_id))
        .join(Version, JOIN.LEFT_OUTER, on=is_kept)
        .where(_is_changed_by(account_id, key_id, since_at), FormerState.is_loss, Entry.parent.is_null(False))
        .group_by(FormerState.entry_id)
        .having(fn.MIN(is_replaced) == 1)
    )
    count = fn.COUNT(SQL("*"))
    return Entry.select(count, count - fn.COUNT(files.c.size_bytes), fn.SUM(files.c.size_bytes)).from_(files)


@prepared.row(str)
def _get_session_client(session_id: str) -> ModelSelect[Session]:
    return Session.select(Session.client).where(Session.session_id == session_id)


@prepared.rows(tuple[int | None, int | None, int])
def _select_device_state(account_id: str, key_id: str) -> ModelSelect[DeletingKey]:
    query = DeletingKey.select(DeletingKey.began_at, DeletingKey.held_at, DeletingKey.counts_from_at)
    return query.where(_is_device(account_id, key_id))


@prepared.rows(str)
def _list_first_losses(account_id: str, key_id: str, since_at: int) -> ModelSelect[FormerState]:
    query = FormerState.select(FormerState.entry_id).distinct()
    return query.where(_is_changed_by(account_id, key_id, since_at), FormerState.is_loss).limit(BURST_ENTRIES)


@prepared.number
def _get_first_change_at(account_id: str, key_id: str, since_at: int) -> ModelSelect[FormerState]:
    return FormerState.select(fn.MIN(FormerState.ended_at)).where(_is_changed_by(account_id, key_id, since_at))


@prepared.change
def _start_hold(account_id: str, key_id: str, held_at: int | None) -> ModelUpdate:
    return DeletingKey.update(held_at=held_at).where(_is_device(account_id, key_id))


@prepared.deferred
def _upsert_device(account_id: str, key_id: str, device: str, moment: int) -> ModelInsert:
    query = DeletingKey.insert(account=account_id, key_id=key_id, device=device, began_at=moment)
    return query.on_conflict(
        conflict_target=[DeletingKey.account, DeletingKey.key_id],
        update={"began_at": fn.COALESCE(DeletingKey.began_at, moment)},
    )
