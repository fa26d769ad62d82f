"""Read the money and the revocations that a restore must not undo, and write them for earlier releases.

They are the rows of a few tables, which `money_replay` and `revocation_replay` apply after a restore. They come from a
backup with its change log, or from a journal. That is the differential backup of these tables which 0.4.0 and 0.5.0
keep on the nodes. Those releases cannot read the log, so a journal is still written while the drive can go back to one.

Release 0.4.0 replays the journal after `cloudgrpc upgrade --back`. It ignores unknown tables, but fails on unknown
columns. So payments and vouchers are each split by rows: those that it can represent stand under the table's name with
its columns, and the others under a second name with all columns. `Records` unites the two.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.database.backup_format import Header, Heading, TableRows
from cloudgrpc.core.database.change_log import REMOVED
from cloudgrpc.core.sharing.consent import BLOCKED
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts.models import Account, AdminKey, SiteSetting
from cloudgrpc.meta.database import backup, restoring
from cloudgrpc.meta.database.models import Revocation
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.links.models import Link, Report, TakenDown
from cloudgrpc.meta.models import Cluster, fields_of
from cloudgrpc.meta.nodes.models import Certificate
from cloudgrpc.meta.payments import newer_sales, places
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

    from cloudgrpc.meta.models import Table

# A row of a file, by the names of its columns. A row of an earlier release, or for one, lacks the later columns.
Row = dict[str, Any]

# A release can replay the money of a journal if it knows this migration, which is the last one of 0.4.0. Do not raise
# it: an earlier release refuses such a journal, and so keeps the drive read-only after going back. Hide a new column of
# payments or vouchers from it instead, in `newer_sales`.
LAST_NEEDED_STEP = "0018_bad_days"

# The rows that 0.4.0 cannot represent stand under their table's name with this ending.
NEWER_SUFFIX = "_0020"

# These are the journal's tables, each with the columns that identify a row. A journal of 0.4.0 has the first five.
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
    # These come only from a backup and its log, because no release that needs a journal knows them.
    IncomingTransaction: ("transaction_key",),
    IncomingReversal: ("reversal_id",),
    TransactionAlias: ("transaction_key",),
    AdminKey: ("name",),
}

# A replay uses the rows of the other tables only to apply a change in one of these.
REPLAYED_TABLES = (
    *(Payment, Voucher, Revocation, SiteSetting),
    *(IncomingTransaction, IncomingReversal, TransactionAlias, AdminKey),
)


# A segment of the change log with one of these tables outdates the journal.
CHANGING_TABLES = (Payment, Voucher, Revocation, SiteSetting)


class Records:
    """The rows of the journal's tables, by table and key. A key of several columns has spaces between their values."""

    def __init__(self) -> None:
        self.cluster_id = ""
        self.rows: dict[type[Table], dict[str, Row]] = {table: {} for table in KEY_COLUMNS}

    @property
    def has_payments_or_revocations(self) -> bool:
        return any(self.rows[table] for table in REPLAYED_TABLES)

    def add(self, file: BinaryIO) -> None:
        """Apply a journal, a backup or the next segment, whose digest the caller has checked. It needs no database.

        Raises: BackupUnreadable.
        """
        tables_by_name = {backup.name_of(table): table for table in KEY_COLUMNS}
        tables_by_name |= {backup.name_of(table) + NEWER_SUFFIX: table for table in newer_sales.COLUMNS}
        for part in restoring.parts_of(file):
            if isinstance(part, Header):
                restoring.check_schema(part)
                self.cluster_id = part.cluster_id
            elif table := tables_by_name.get(part.heading.table.removeprefix(REMOVED)):
                self.add_rows(table, part)

    def add_rows(self, table: type[Table], part: TableRows) -> None:
        for values in part.rows:
            row = dict(zip(part.heading.columns, values, strict=True))
            key = " ".join(str(row[column]) for column in KEY_COLUMNS[table])
            if part.heading.table.startswith(REMOVED):
                self.rows[table].pop(key, None)
            else:
                self.rows[table][key] = row


def read_database() -> Records:
    """Return the rows that this database has in the journal's tables."""
    records = Records()
    records.cluster_id = Cluster.get().cluster_id
    for table in KEY_COLUMNS:
        heading = Heading(backup.name_of(table), backup.columns_of(table))
        records.add_rows(table, TableRows(heading, rows(table.select())))
    return records


def is_changed_by(segment: backup.Made) -> bool:
    return any(segment.rows.get(backup.name_of(table)) for table in CHANGING_TABLES)


def write(file: BinaryIO, program: str, since_at: int) -> backup.Made:
    """Write the money and the revocations that may have changed since an upgrade at this moment.

    A buyer comes with all purchases, because a replay must tell the free part of the quota from the bought one.
    `program` is the running version of CloudGrpc. The file names only the migrations up to LAST_NEEDED_STEP, so that an
    earlier release can replay it. Raises: OSError.
    """
    changed = Revocation.select(Revocation.subject).where(Revocation.recorded_at >= since_at)
    # No column says when a gift was used, a claim was refused, or a voucher was revoked.
    is_unpaid_claim = Payment.claimed_at.is_null(False) & Payment.completed_at.is_null()
    is_wanted_payment = Payment.is_gift | is_unpaid_claim
    for moment in (Payment.created_at, Payment.completed_at, Payment.refunded_at):
        is_wanted_payment |= moment >= since_at
    is_wanted_voucher = (Voucher.created_at >= since_at) | Voucher.is_revoked
    buyers = Payment.select(Payment.account_id).where(is_wanted_payment)
    purchases = Payment.select(Payment.payment_id).where(Payment.account_id.in_(buyers))
    changed_emails = Account.select(Account.email).where(Account.account_id.in_(changed))
    conditions: dict[type[Table], Any] = {
        Account: Account.account_id.in_(buyers) | Account.account_id.in_(changed),
        Plan: Plan.account.in_(buyers),
        Payment: Payment.payment_id.in_(purchases),
        # Release 0.4.0 sees the grants of hidden payments too. It credits none without its payment, but subtracts them
        # all from the quota of a buyer whom it creates again. Otherwise their storage would return as free storage.
        StorageGrant: StorageGrant.payment.in_(purchases),
        Voucher: is_wanted_voucher | Voucher.payment_id.in_(purchases),
        Revocation: Revocation.subject.in_(changed),
        Link: Link.link_id.in_(changed),
        Share: Share.share_id.in_(changed),
        Contact: Contact.email.in_(changed_emails) & (Contact.consent == BLOCKED),
        Report: Report.link_id.in_(changed),
        TakenDown: TakenDown.link_id.in_(changed),
        Certificate: Certificate.serial.in_(changed),
        SiteSetting: SiteSetting.name.in_([places.SETTING, forwarder.SETTING]),
    }
    sections = [section for table, condition in conditions.items() for section in _sections(table, condition)]
    needed_steps = [step for step in schema.steps() if step <= LAST_NEEDED_STEP]
    return backup.write_rows(file, program, sections, needed_steps)


def _sections(table: type[Table], condition: Any) -> list[backup.Section]:
    """Return the sections for a table's rows that meet a condition: two for payments or vouchers, and otherwise one."""
    name = backup.name_of(table)
    fields = fields_of(table)
    query = table.select().where(condition)
    is_newer = newer_sales.conditions().get(table)
    if is_newer is None:
        return [backup.Section(name, fields, query)]
    earlier_fields = [field for field in fields if field.column_name not in newer_sales.COLUMNS[table]]
    return [
        backup.Section(name, earlier_fields, table.select(*earlier_fields).where(condition, ~is_newer)),
        backup.Section(name + NEWER_SUFFIX, fields, query.where(is_newer)),
    ]


def is_of_this_cluster(records: Records) -> bool:
    return bool(records.cluster_id == Cluster.get().cluster_id)
