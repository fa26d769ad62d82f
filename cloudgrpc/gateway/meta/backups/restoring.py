"""Restore a backup into an empty database, in one transaction."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import peewee
from peewee import SQL, fn

from cloudgrpc.base.old_formats import backups as old_files
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.backup_format import DIGEST_BYTES, BackupHeader, TableRows, read
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import BackupUnreadable, GatewayNotEmpty
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import quota, waiting_time
from cloudgrpc.gateway.meta.accounts.models import (
    AccessKey,
    Account,
    AdminKey,
    ConsoleSignOut,
    Invitation,
    OidcLink,
    Passkey,
    RevokedInvitation,
    SignUpChange,
    SiteSetting,
)
from cloudgrpc.gateway.meta.backups import bulk_loading, change_log, restore_mode
from cloudgrpc.gateway.meta.backups.backup import (
    INCLUDED_TABLES,
    MOVE_ONLY_TABLES,
    TABLES_WITH_KEYS,
    get_column_names,
    get_table_name,
)
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres, now, rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import totals
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.migrations import backfills, old_backups
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, Table, new_id
from cloudgrpc.gateway.meta.nodes.models import Certificate, Node, RemovedNode
from cloudgrpc.gateway.meta.payments import receipt_numbers
from cloudgrpc.gateway.meta.payments.models import Payment
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.search import index_state
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import BinaryIO

PIECE_BYTES = 1 << 20
# Clients that were following events before the restore have seen event numbers above the last one in the backup. New
# events must be numbered higher still.
SKIPPED_EVENT_NUMBERS = 1_000_000
BAD_DATA_ERRORS = (peewee.IntegrityError, peewee.DataError, peewee.ProgrammingError, OverflowError, ValueError)
# Tables whose existing rows survive a restore.
PRESERVED_TABLES: frozenset[type[Table]] = frozenset(
    {ConsoleSignOut, AdminKey, RemovedNode, SiteSetting, SignUpChange, Invitation, RevokedInvitation}
)
# We don't know how many entries were created after the backup. Skipping more would soon exceed the 31 bits that phone
# apps prefer. With these values, restoring a day-old backup uses 1% of that range.
SKIPPED_ENTRIES = 5_000_000
SKIPPED_ENTRIES_PER_S = 200


@dataclass(frozen=True)
class BackupRestoreResult:
    cluster_id: str
    # When the backup was created.
    made_at: int
    # Row count per table.
    rows: dict[str, int]
    has_keys: bool


def check_empty() -> None:
    """Check that the database has no accounts, nodes or payments. Raises: GatewayNotEmpty."""
    if restore_mode.is_awaiting_backup():
        return
    if what := restore_mode.describe_contents():
        raise GatewayNotEmpty(what=what)


def restore(file: BinaryIO, operator: str, *, with_keys: bool = False, is_move: bool = False) -> BackupRestoreResult:
    """Restore a backup. The caller must have verified its digest.

    `operator` is the name of the admin key. `with_keys` also restores the access keys, and is set when the nodes have
    nothing newer. `is_move` means that nothing has changed since the backup.

    Afterwards the server is read-only until an admin reconciles it. Numbers that may have been issued after the backup
    are skipped. A move loses no data, so it keeps its receipt numbers, fingerprint and admin keys.

    Raises: GatewayNotEmpty, BackupUnreadable, LocalFile, MasterKeyMissing (files would be unreadable without that key).
    """
    disable_timeouts()
    _lock_tables()
    check_empty()
    if not is_postgres():
        # SQLite can't disable triggers, so drop the ones that track changes, or they would mark every restored row as
        # changed. The first backup after the restore recreates them.
        schema.drop_change_triggers()
    own_keys = [name for (name,) in rows(AdminKey.select(AdminKey.name))]
    # Even an empty database has rows from the gateway's first start and from waiting nodes.
    for table in (Event, Cluster, Node, Certificate):
        table.delete().execute()
    try:
        with bulk_loading.open_loader() as loader:
            header, counts = _insert_all(loader, file, is_move=is_move)
    except BAD_DATA_ERRORS as error:
        reason = str(error).strip().splitlines()[0]
        raise BackupUnreadable(reason=f"its rows are inconsistent: {reason}") from error
    if header is None or counts[get_table_name(Cluster)] != 1:
        raise BackupUnreadable(reason="it doesn't specify which cluster it belongs to")
    if not with_keys:
        AccessKey.delete().execute()
        Passkey.delete().execute()
        OidcLink.delete().execute()
    sealing.check_master_keys()
    _update_sequence_and_statistics()
    if backfills.are_needed(header.schema):
        backfills.run()
    else:
        quota.recount_items()
        totals.recount()
    # Estimate the time span of the lost changes. Usually that's the backup's age. But `with_keys` means that the
    # change log on the nodes has nothing newer, so the server may just have been idle for months. In that case, assume
    # at most a day.
    age_us = now() - header.made_at
    lost_us = min(age_us, DAY_US) if with_keys and old_files.has_change_log(header.schema) else age_us
    has_numbers = old_files.has_entry_numbers(header.schema)
    if is_move:
        _skip_lost_numbers(lost_us, has_numbers=has_numbers)
    else:
        skip_lost_changes(lost_us, has_numbers=has_numbers)
        # Otherwise admin keys that were revoked after the backup would be valid again.
        AdminKey.update(revoked_at=now()).where(
            AdminKey.revoked_at.is_null() & AdminKey.name.not_in(own_keys)
        ).execute()
    cluster_id = _reset_stale_state(header)
    change_log.begin_after_restore()
    restored = kinds.ClusterRestored(cluster_id=header.cluster_id, backup_made_at=header.made_at, rows=counts)
    events.record(restored, operator=operator)
    return BackupRestoreResult(cluster_id, header.made_at, counts, with_keys)


def skip_lost_changes(lost_us: int, *, has_numbers: bool = True) -> None:
    """Account for a period of lost changes.

    Numbers from that period are never reused, and sync apps are told to keep their newer files. An admin may have
    undone an account's removal in that period, so they get the time to do it again.
    """
    waiting_time.restart(Account.is_removal_pending)
    _skip_lost_numbers(lost_us, has_numbers=has_numbers)
    receipt_numbers.skip_lost(lost_us)
    Cluster.update(fingerprint=new_id()).execute()


def _lock_tables() -> None:
    """Lock out other gateways until the transaction ends. SQLite only allows one writer anyway."""
    if is_postgres():
        # Other transactions that lock the cluster row must wait here, or they would find the row deleted.
        DATABASE.execute_sql(f"LOCK TABLE {get_table_name(Cluster)} IN EXCLUSIVE MODE")
        names = ", ".join(get_table_name(table) for table in INCLUDED_TABLES)
        DATABASE.execute_sql(f"LOCK TABLE {names} IN SHARE ROW EXCLUSIVE MODE")


def _insert_all(
    loader: bulk_loading.BulkLoader, file: BinaryIO, *, is_move: bool
) -> tuple[BackupHeader | None, dict[str, int]]:
    """Insert all rows from a backup, and return its header and the row count per table.

    The tables in `MOVE_ONLY_TABLES`, such as sessions, only appear in the final backup before a move, and only a move
    restores them.
    """
    header = None
    counts = {get_table_name(table): 0 for table in INCLUDED_TABLES}
    for part in old_backups.convert(read_parts(file)):
        if isinstance(part, BackupHeader):
            header = part
        # The cluster row comes before these tables. If it says that the server was stopped, this is the final backup
        # before a move, and its `MOVE_ONLY_TABLES` tables are skipped. In any other backup, `_insert_part` rejects
        # them.
        elif is_move or not (part.heading.table in map(get_table_name, MOVE_ONLY_TABLES) and restore_mode.is_stopped()):
            _insert_part(loader, part, TABLES_WITH_KEYS + MOVE_ONLY_TABLES if is_move else TABLES_WITH_KEYS)
            counts[part.heading.table] = counts.get(part.heading.table, 0) + len(part.rows)
    return header, counts


def read_parts(file: BinaryIO, *, with_empty: bool = False) -> Iterator[BackupHeader | TableRows]:
    """Yield a backup's header and rows, like `backup_format.read`. Raises: BackupUnreadable."""
    return read(_read_pieces(file), with_empty=with_empty)


def _read_pieces(file: BinaryIO) -> Iterator[bytes]:
    """Yield the file in pieces, excluding the trailing digest."""
    remaining = file.seek(0, 2) - DIGEST_BYTES
    file.seek(0)
    while remaining > 0:
        piece = file.read(min(remaining, PIECE_BYTES))
        if not piece:
            break
        remaining -= len(piece)
        yield piece


def _insert_part(loader: bulk_loading.BulkLoader, batch: TableRows, tables: list[type[Table]]) -> None:
    """Insert part of a backup, provided its table is in `tables` and its columns are known and unique.

    The names come from the file and end up in SQL, so they must be validated.

    Raises: BackupUnreadable.
    """
    tables_by_name = {get_table_name(table): table for table in tables}
    table = tables_by_name.get(batch.heading.table)
    columns = batch.heading.columns
    if (
        table is None
        or not columns
        or not set(columns) <= set(get_column_names(table))
        or len({*columns}) < len(columns)
    ):
        raise BackupUnreadable(
            reason=f"it contains a table that this version doesn't recognise: {batch.heading.table[:40]!r}"
        )
    loader.insert(table, columns, batch.rows, keeps_existing=table in PRESERVED_TABLES)


def _reset_stale_state(header: BackupHeader) -> str:
    """Reset state that may have become stale since the backup, and return the cluster ID."""
    restored_at = restore_mode.begin(header.made_at)
    Cluster.update(
        is_stopped=False,
        replaced_by=0,
        last_backup="",
        repair_asked_at=0,
        # The keys may have been rotated since the backup, so this gateway records its own.
        master_key_id="",
        digest_key_id="",
    ).execute()
    # A node that has been offline since exactly this time must register again, because its address may have changed.
    Node.update(is_online=False, is_unreachable=False, offline_since_at=restored_at, inventory_at=None).execute()
    reset_unfinished_work(header.made_at)
    return str(Cluster.get().cluster_id)


def reset_unfinished_work(made_at: int) -> None:
    """Reset deletions, uploads and payments that were in progress at `made_at` and may have finished since."""
    # Copies that were marked for deletion may since have been deleted or recreated. Mark them as bad, so that they only
    # count once they've been read and verified.
    needed = Chunk.select(SQL("1")).where((Chunk.chunk_id == Copy.chunk) & Chunk.unreferenced_at.is_null())
    Copy.update(state="bad").where((Copy.state == "doomed") & fn.EXISTS(needed)).execute()
    for (upload_id,) in rows(Upload.select(Upload.upload_id).where(Upload.state == "open")):
        uploads.abort(upload_id)
    # A pending payment may have been sent to Campay after the backup.
    is_unsent = (Payment.state == PaymentState.PENDING) & restore_mode.IS_CAMPAY_PAYMENT
    Payment.update(state=PaymentState.PROCESSING, is_unclear=True).where(is_unsent).execute()
    Payment.update(looks=0, look_at=now()).where(restore_mode.may_differ_at_campay(made_at)).execute()
    # Rebuilding the search index must not download the restored files unless the admin agrees.
    index_state.restart()


def _update_sequence_and_statistics() -> None:
    """Update PostgreSQL's event ID sequence and query planner statistics."""
    if not is_postgres():
        return
    last: Any = Event.select(fn.COALESCE(fn.MAX(Event.event_id), 0)).scalar()
    DATABASE.execute_sql("SELECT setval(pg_get_serial_sequence('event', 'event_id'), %s, true)", (max(int(last), 1),))
    DATABASE.execute_sql(f"ANALYZE {', '.join(get_table_name(table) for table in INCLUDED_TABLES)}")


def _skip_lost_numbers(age_us: int, *, has_numbers: bool) -> None:
    """Skip past the entry numbers that were issued after the backup.

    Sync apps identify entries by number, so a number must never be reused. `age_us` is the backup's age. `has_numbers`
    is false if the backup's entries were only numbered by this restore, in which case they're all renumbered above
    the skipped range.
    """
    highest = int(Entry.select(fn.MAX(Entry.entry_number)).scalar() or 0)
    last = (
        max(highest, Cluster.get().last_entry_number)
        + SKIPPED_ENTRIES
        + max(age_us, 0) * SKIPPED_ENTRIES_PER_S // 10**6
    )
    if not has_numbers:
        Entry.update(entry_number=Entry.entry_number + last).execute()
        last += highest
    Cluster.update(
        last_entry_number=last, last_event_number=Cluster.last_event_number + SKIPPED_EVENT_NUMBERS
    ).execute()
    if is_postgres():
        DATABASE.execute_sql("SELECT setval('entry_number', %s)", (last,))
