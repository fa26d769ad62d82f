"""Read the payments and revocations that a restore must not undo, and write them for earlier releases.

These are the rows of a few tables, which `money_replay` and `revocation_replay` apply after a restore. They come either
from a backup and its change log, or from a journal: a differential backup of these tables that 0.4.0 and 0.5.0 store on
the nodes. Those releases can't read the change log, so a journal is still written for as long as the server can be
downgraded to one of them.

Release 0.4.0 replays the journal after `cloudgrpc upgrade --back`. It ignores unknown tables but fails on unknown
columns, so payments and vouchers are each split into two sections. Rows that 0.4.0 can represent are stored under the
table's name, with only the columns it knows. The other rows are stored under a second name, with all columns.
`JournalRecords` combines the two.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.core.sharing.consent import BLOCKED
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts.models import Account, AdminKey, SiteSetting
from cloudgrpc.meta.backups import backup, restoring
from cloudgrpc.meta.backups.models import Revocation
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.links.models import Link, Report, TakenDown
from cloudgrpc.meta.models import Cluster, get_fields
from cloudgrpc.meta.nodes.models import Certificate
from cloudgrpc.meta.payments import downgrade_check, payment_numbers
from cloudgrpc.meta.payments.incoming import forwarder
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

    from peewee import ColumnBase

    from cloudgrpc.meta.models import Table

# A row from a file, keyed by column name. Rows written by or for an earlier release lack the newer columns.
Row = dict[str, Any]

# The last migration in 0.4.0. Any release that knows it can replay a journal's payments. Don't increase this: earlier
# releases would reject the journal, leaving the server read-only after a downgrade. Instead, hide new payment or
# voucher columns from them in `downgrade_check`.
LAST_REQUIRED_MIGRATION = "0018_bad_days"

# The table name suffix for rows that 0.4.0 can't represent.
NEWER_SUFFIX = "_0020"

# The journal's tables, each with the columns that identify a row. Journals from 0.4.0 only have the first five.
KEY_COLUMNS: dict[type[Table], tuple[str, ...]] = {
    Account: ("account_id",),
    Plan: ("account_id",),
    Payment: ("payment_id",),
    StorageGrant: ("payment_id",),
    Voucher: ("digest",),
    Revocation: ("kind", "subject"),
    Link: ("link_id",),
    Share: ("share_id",),
    Contact: ("email", "other_email"),
    Report: ("link_id",),
    TakenDown: ("link_id", "size_bytes", "digest"),
    Certificate: ("serial",),
    SiteSetting: ("name",),
    # These are only read from a backup and its log, because the releases that need a journal don't know them.
    IncomingTransaction: ("transaction_key",),
    IncomingReversal: ("reversal_id",),
    TransactionAlias: ("transaction_key",),
    AdminKey: ("name",),
}

# The tables whose changes are replayed. Rows from the other tables are only used to apply those changes.
REPLAYED_TABLES = (
    *(Payment, Voucher, Revocation, SiteSetting),
    *(IncomingTransaction, IncomingReversal, TransactionAlias, AdminKey),
)


# The journal becomes out of date when a change log segment includes one of these tables.
INVALIDATING_TABLES = (Payment, Voucher, Revocation, SiteSetting)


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
        tables_by_name |= {backup.get_table_name(table) + NEWER_SUFFIX: table for table in downgrade_check.COLUMNS}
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


def is_changed_by(segment: backup.BackupResult) -> bool:
    return any(segment.rows.get(backup.get_table_name(table)) for table in INVALIDATING_TABLES)


def write(file: BinaryIO, program: str, since_at: int) -> backup.BackupResult:
    """Write the payments and revocations that may have changed since the upgrade at `since_at`.

    All of a customer's purchases are included, because a replay needs to separate their free quota from their purchased
    quota. `program` is the running CloudGrpc version. The file only lists migrations up to `LAST_REQUIRED_MIGRATION`,
    so that earlier releases can replay it.

    Raises: OSError.
    """
    changed = Revocation.select(Revocation.subject).where(Revocation.recorded_at >= since_at)
    # There's no timestamp for when a gift was used, a claim was rejected or a voucher was revoked.
    is_unpaid_claim = Payment.claimed_at.is_null(False) & Payment.completed_at.is_null()
    is_wanted_payment = Payment.is_gift | is_unpaid_claim
    for timestamp in (Payment.created_at, Payment.completed_at, Payment.refunded_at):
        is_wanted_payment |= timestamp >= since_at
    is_wanted_voucher = (Voucher.created_at >= since_at) | Voucher.is_revoked
    customers = Payment.select(Payment.account_id).where(is_wanted_payment)
    purchases = Payment.select(Payment.payment_id).where(Payment.account_id.in_(customers))
    changed_emails = Account.select(Account.email).where(Account.account_id.in_(changed))
    conditions: dict[type[Table], Any] = {
        Account: Account.account_id.in_(customers) | Account.account_id.in_(changed),
        Plan: Plan.account.in_(customers),
        Payment: Payment.payment_id.in_(purchases),
        # Release 0.4.0 also sees the grants of payments that are hidden from it. It never credits a grant without its
        # payment, but it does subtract all grants from the quota of a customer it recreates. Otherwise, that storage
        # would come back as free storage.
        StorageGrant: StorageGrant.payment.in_(purchases),
        Voucher: is_wanted_voucher | Voucher.payment_id.in_(purchases),
        Revocation: Revocation.subject.in_(changed),
        Link: Link.link_id.in_(changed),
        Share: Share.share_id.in_(changed),
        Contact: Contact.email.in_(changed_emails) & (Contact.consent == BLOCKED),
        Report: Report.link_id.in_(changed),
        TakenDown: TakenDown.link_id.in_(changed),
        Certificate: Certificate.serial.in_(changed),
        SiteSetting: SiteSetting.name.in_([payment_numbers.SETTING, forwarder.SETTING]),
    }
    sections = [section for table, condition in conditions.items() for section in _build_sections(table, condition)]
    needed_steps = [step for step in schema.list_applied_migrations() if step <= LAST_REQUIRED_MIGRATION]
    return backup.write_rows(file, program, sections, needed_steps)


def _build_sections(table: type[Table], condition: ColumnBase) -> list[backup.BackupSection]:
    """Return the sections for a table's matching rows: two for payments and vouchers, one for other tables."""
    name = backup.get_table_name(table)
    fields = get_fields(table)
    query = table.select().where(condition)
    is_newer = downgrade_check.build_unsupported_conditions().get(table)
    if is_newer is None:
        return [backup.BackupSection(name, fields, query)]
    earlier_fields = [field for field in fields if field.column_name not in downgrade_check.COLUMNS[table]]
    return [
        backup.BackupSection(name, earlier_fields, table.select(*earlier_fields).where(condition, ~is_newer)),
        backup.BackupSection(name + NEWER_SUFFIX, fields, query.where(is_newer)),
    ]


def is_same_cluster(records: JournalRecords) -> bool:
    return bool(records.cluster_id == Cluster.get().cluster_id)
