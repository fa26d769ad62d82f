"""Write the changed payments and vouchers as a small backup, and replay those of any backup after a restore.

A replay only moves a payment or voucher forward. So it can be repeated, and the order of the files does not matter.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.database.backup_format import Header
from cloudgrpc.core.payments.payment_states import OPEN, State
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.meta.accounts import accounts, overcommit
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.database import backup, restoring
from cloudgrpc.meta.db import lift_timeouts, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Cluster, Columns
from cloudgrpc.meta.payments import money_changes, plans, receipt_numbers
from cloudgrpc.meta.payments.models import MoneyChange, Payment, Plan, StorageGrant, Voucher

if TYPE_CHECKING:
    from typing import BinaryIO

    from cloudgrpc.meta.models import Table

    Row = dict[str, Any]

KEYS: dict[type[Table], Any] = {
    Account: Account.account_id,
    Plan: Plan.account,
    Payment: Payment.payment_id,
    StorageGrant: StorageGrant.payment,
    Voucher: Voucher.digest,
}
STAGES = {State.PENDING: 0, State.PROCESSING: 1, State.COMPLETED: 3, State.REFUNDED: 4}
ENDED_UNPAID = 2


@dataclass(frozen=True)
class Records:
    """What a journal or backup says of money. `rows`: by table and key."""

    cluster_id: str
    rows: dict[type[Table], dict[str, Row]]


def write(file: BinaryIO, program: str) -> backup.Made:
    """Write what has changed since the last backup on the nodes. Raises: OSError.

    A buyer comes with all purchases, because a replay must tell the free part of the quota from the bought one.
    """
    changed = MoneyChange.select(MoneyChange.subject)
    buyers = Payment.select(Payment.account_id).where(Payment.payment_id.in_(changed))
    purchases = Payment.select(Payment.payment_id).where(Payment.account_id.in_(buyers))
    chosen = {table: key.in_(buyers if table in (Account, Plan) else purchases) for table, key in KEYS.items()}
    chosen[Voucher] = Voucher.digest.in_(changed) | Voucher.payment_id.in_(purchases)
    return backup.write_rows(file, program, {table: table.select().where(which) for table, which in chosen.items()})


def read(file: BinaryIO) -> Records:
    """Read a file whose digest the caller has checked. This needs no database. Raises: BackupUnreadable."""
    tables = {backup.name_of(table): table for table in KEYS}
    cluster_id = ""
    found: dict[type[Table], dict[str, Row]] = {table: {} for table in KEYS}
    for part in restoring.parts_of(file):
        if isinstance(part, Header):
            restoring.check_schema(part)
            cluster_id = part.cluster_id
        elif table := tables.get(part.heading.table):
            named = (dict(zip(part.heading.columns, values, strict=True)) for values in part.rows)
            found[table] |= {row[KEYS[table].column_name]: row for row in named}
    return Records(cluster_id, found)


def replay(records: Records) -> None:
    """Take over the payments and vouchers that are further along than this database's. Raises: BackupUnreadable."""
    lift_timeouts()
    overcommit.take_turn()
    if records.cluster_id != Cluster.get().cluster_id:
        return
    ours = _own_rows(Payment)
    later = [row for key, row in records.rows[Payment].items() if _is_later(row, ours.get(key))]
    try:
        for row in sorted(later, key=_progress, reverse=True):
            _put_payment(row, ours.get(row["payment_id"]), records)
        vouchers = _put_vouchers(records)
    except restoring.UNFIT as error:
        raise BackupUnreadable(reason="its payments do not fit those of the restored backup") from error
    receipt_numbers.skip_after(max((row.get("receipt_number") or 0 for row in later), default=0))
    if later or vouchers:
        events.record(kinds.MoneyReplayed(payments=len(later), vouchers=vouchers))


def _own_rows(table: Any) -> dict[str, Row]:
    return {row[KEYS[table].name]: row for row in table.select().dicts()}


def _progress(payment: Row) -> tuple[bool, int, bool]:
    return bool(payment["account_id"]), STAGES.get(payment["state"], ENDED_UNPAID), bool(payment["reference"])


def _is_later(theirs: Row, ours: Row | None) -> bool:
    if ours is None or _progress(theirs) != _progress(ours):
        return ours is None or _progress(theirs) > _progress(ours)
    # If it was completed again after the restore, the buyer holds the first receipt.
    return bool((theirs.get("receipt_number") or 0) in range(1, ours["receipt_number"] or 0))


def _put_payment(theirs: Row, ours: Row | None, records: Records) -> None:
    payment_id = theirs["payment_id"]
    account_id = _buyer_id(theirs["account_id"], records)
    row = theirs | {"account_id": account_id, "reference": theirs["reference"] or (ours and ours["reference"])}
    if row["state"] in OPEN:
        # It may have been sent to Campay since. Only one may be open, and a cancelled one is still credited.
        row |= {"state": State.PROCESSING, "is_unclear": not row["reference"], "looks": 0, "look_at": now()}
        same = (Payment.account_id == account_id) & (Payment.tier_id == row["tier_id"]) & (Payment.mode == row["mode"])
        Payment.update(state=State.CANCELLED).where(same & Payment.state.in_(OPEN)).execute()
    # The journal holds whole rows, so the names of the columns come from it.
    columns: Columns = {getattr(Payment, name): value for name, value in row.items()}
    if ours:
        Payment.update(columns).where(Payment.payment_id == payment_id).execute()
    else:
        Payment.insert(columns).execute()
    money_changes.note(payment_id)
    if grant := records.rows[StorageGrant].get(payment_id):
        before = StorageGrant.get_or_none(StorageGrant.payment == payment_id)
        StorageGrant.delete().where(StorageGrant.payment == payment_id).execute()
        StorageGrant.create(**grant | {"account_id": account_id})
        if grant.get("is_timed"):
            plans.settle(account_id)
        else:
            counted_bytes = grant["storage_bytes"] if before and before.taken_back_at is None else 0
            plans.add_quota(account_id, _lasting_bytes(grant) - counted_bytes)


def _buyer_id(account_id: str, records: Records) -> str:
    """Return the account to credit. One that was made after the backup is made again, with its free storage."""
    theirs = records.rows[Account].get(account_id)
    if not theirs or not theirs["root_id"] or Account.get_or_none(Account.account_id == account_id):
        return account_id
    if same_address := Account.get_or_none(Account.email == theirs["email"]):
        return str(same_address.account_id)
    bought = records.rows[Plan].get(account_id, {}).get("storage_bytes", 0)
    bought += sum(_lasting_bytes(one) for one in records.rows[StorageGrant].values() if one["account_id"] == account_id)
    accounts.create(theirs["email"], theirs["full_name"], max(0, theirs["quota_bytes"] - bought), account_id)
    kept = (Account.created_at, Account.closes_at, Account.disabled_at, Account.disabled_reason)
    columns: Columns = {column: theirs[column.name] for column in kept}
    Account.update(columns).where(Account.account_id == account_id).execute()
    return account_id


def _lasting_bytes(grant: Row) -> int:
    return 0 if grant.get("is_timed") or grant["taken_back_at"] is not None else int(grant["storage_bytes"])


def _put_vouchers(records: Records) -> int:
    ours = _own_rows(Voucher)
    later = [
        row
        for digest, row in records.rows[Voucher].items()
        if digest not in ours or (_is_spent(row) and not _is_spent(ours[digest]))
    ]
    for row in later:
        Voucher.delete().where(Voucher.digest == row["digest"]).execute()
        Voucher.create(**row)
        money_changes.note(row["digest"])
    return len(later)


def _is_spent(voucher: Row) -> bool:
    return bool(voucher["payment_id"] or voucher.get("is_revoked"))
