"""Read the payments and revocations that a restore must not undo.

These are the rows of a few tables, which `money_replay` and `revocation_replay` apply after a restore. They come from a
backup and its change log, from the database that a restore replaces, or from a journal: a differential backup of these
tables that releases up to 0.9.0 stored on the nodes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.meta.accounts.models import Account, AdminKey, SignUpChange, SiteSetting
from cloudgrpc.meta.backups import backup, restoring
from cloudgrpc.meta.backups.models import InvitationLimit, RetiredShare, Revocation
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.links.models import Link, Report, TakenDown
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.nodes.models import Certificate
from cloudgrpc.meta.payments.models import (
    IncomingReversal,
    IncomingTransaction,
    Payment,
    Plan,
    StorageGrant,
    TransactionAlias,
    Voucher,
)
from cloudgrpc.meta.sharing.models import Contact, Share

if TYPE_CHECKING:
    from typing import BinaryIO

    from cloudgrpc.meta.models import Table

# A row from a file, keyed by column name. Rows written by an earlier release lack the newer columns.
Row = dict[str, Any]

# Journals store the payments and vouchers that 0.4.0 couldn't represent under the table's name plus this suffix.
NEWER_SUFFIX = "_0020"

# The journal's tables, each with the columns that identify a row. Journals from 0.4.0 only have the first five.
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
    InvitationLimit: ("link_id", "account_id", "email_hash", "kind"),
    RetiredShare: ("account_id", "folder_id", "share_id"),
}

# The tables whose changes are replayed. Rows from the other tables are only used to apply those changes.
REPLAYED_TABLES = (
    *(Payment, Voucher, Revocation, InvitationLimit, RetiredShare, SiteSetting),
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

    def add(self, file: BinaryIO) -> None:
        """Apply a journal, a backup or the next segment, without accessing the database.

        The caller must already have verified the file's digest.

        Raises: BackupUnreadable.
        """
        tables_by_name = {backup.get_table_name(table): table for table in KEY_COLUMNS}
        tables_by_name |= {backup.get_table_name(table) + NEWER_SUFFIX: table for table in (Payment, Voucher)}
        for part in restoring.read_parts(file):
            if isinstance(part, BackupHeader):
                restoring.check_schema(part)
                self.cluster_id = part.cluster_id
            elif table := tables_by_name.get(part.heading.table.removeprefix(REMOVED_PREFIX)):
                self.add_rows(table, part)

    def add_rows(self, table: type[Table], batch: TableRows) -> None:
        for values in batch.rows:
            row = dict(zip(batch.heading.columns, values, strict=True))
            key = " ".join(str(row[column]) for column in KEY_COLUMNS[table])
            if batch.heading.table.startswith(REMOVED_PREFIX):
                self.rows[table].pop(key, None)
            else:
                self.rows[table][key] = row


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
