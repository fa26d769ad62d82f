"""Read the payments and revocations that a restore must not undo.

These are the rows of a few tables, which `money_replay` and `revocation_replay` apply after a restore. They come from a
backup and its change log, from the database that a restore replaces, or from a journal (see `old_formats.backups`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account, AdminKey, SignUpChange, SiteSetting
from cloudgrpc.gateway.meta.backups import backup, restoring
from cloudgrpc.gateway.meta.backups.models import InvitationLimit, RetiredShare, Revocation, TeamPlacement
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.links.models import Link, Report, TakenDown
from cloudgrpc.gateway.meta.migrations import old_backups
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes.models import Certificate
from cloudgrpc.gateway.meta.payments.models import (
    IncomingReversal,
    IncomingTransaction,
    Payment,
    Plan,
    StorageGrant,
    TransactionAlias,
    Voucher,
)
from cloudgrpc.gateway.meta.sharing.models import Contact, Share

if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import BinaryIO

    from cloudgrpc.gateway.meta.models import Table

# A row from a file, keyed by column name.
Row = dict[str, Any]

# The journal's tables, each with the columns that identify a row.
KEY_COLUMNS: dict[type[Table], tuple[str, ...]] = {
    Account: ("account_id",),
    Plan: ("account_id",),
    Payment: ("payment_id",),
    StorageGrant: ("payment_id",),
    Voucher: ("digest",),
    Revocation: ("kind", "subject", "entry_id"),
    Link: ("link_id",),
    Share: ("share_id",),
    Contact: ("email", "other_email"),
    Report: ("link_id",),
    TakenDown: ("link_id", "size_bytes", "digest"),
    Certificate: ("serial",),
    SiteSetting: ("name",),
    # No journal file has the remaining tables.
    IncomingTransaction: ("transaction_key",),
    IncomingReversal: ("reversal_id",),
    TransactionAlias: ("transaction_key",),
    AdminKey: ("name",),
    SignUpChange: ("change_id",),
    InvitationLimit: ("folder_id", "account_id", "email_hash", "kind"),
    RetiredShare: ("account_id", "folder_id", "share_id"),
    TeamPlacement: ("entry_id",),
    AccessKey: ("key_id",),
}

# The tables whose changes are replayed. Rows from the other tables are only used to apply those changes.
REPLAYED_TABLES = (
    *(Payment, Voucher, Revocation, InvitationLimit, RetiredShare, TeamPlacement, SiteSetting),
    *(IncomingTransaction, IncomingReversal, TransactionAlias, AdminKey, SignUpChange),
)


class JournalRecords:
    """The rows of the journal's tables, by table and key. The values in a composite key are joined by spaces."""

    def __init__(self) -> None:
        self.cluster_id = ""
        self.rows: dict[type[Table], dict[str, Row]] = {table: {} for table in KEY_COLUMNS}

    @property
    def has_payments_or_revocations(self) -> bool:
        return any(self.rows[table] for table in REPLAYED_TABLES)

    def add_rows(self, table: type[Table], batch: TableRows) -> None:
        for values in batch.rows:
            row = dict(zip(batch.heading.columns, values, strict=True))
            key = " ".join(str(row[column]) for column in KEY_COLUMNS[table])
            if batch.heading.table.startswith(REMOVED_PREFIX):
                self.rows[table].pop(key, None)
            else:
                self.rows[table][key] = row


class JournalReader:
    """Collects the records in a journal, or in a backup and its segments, without accessing the database.

    Raises: BackupUnreadable, LocalFile.
    """

    def __init__(self) -> None:
        self._records = JournalRecords()
        self._converter = old_backups.BackupConverter(KEY_COLUMNS)

    def add(self, file: BinaryIO, *, is_journal: bool = False) -> None:
        """Apply the next file. The caller must already have verified its digest."""
        self._collect(self._converter.add(restoring.read_parts(file), is_journal=is_journal))

    def finish(self) -> JournalRecords:
        self._collect(self._converter.finish())
        return self._records

    def close(self) -> None:
        self._converter.close()

    def _collect(self, parts: Iterable[BackupHeader | TableRows]) -> None:
        tables_by_name = {backup.get_table_name(table): table for table in KEY_COLUMNS}
        for part in parts:
            if isinstance(part, BackupHeader):
                self._records.cluster_id = part.cluster_id
            elif table := tables_by_name.get(part.heading.table.removeprefix(REMOVED_PREFIX)):
                self._records.add_rows(table, part)


def read_database() -> JournalRecords:
    """Read the journal's tables from the current database."""
    records = JournalRecords()
    records.cluster_id = Cluster.get().cluster_id
    for table in KEY_COLUMNS:
        heading = BackupTableHeading(backup.get_table_name(table), backup.get_column_names(table))
        records.add_rows(table, TableRows(heading, rows(table.select())))
    return records


def is_same_cluster(records: JournalRecords) -> bool:
    return bool(records.cluster_id == Cluster.get().cluster_id)
