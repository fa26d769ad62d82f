"""Keep a restored database read-only until an admin has reconciled it with the nodes and Campay."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, Expression, ModelSelect, Value, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.node_backups import compute_next_generation
from cloudgrpc.core.payments.offers import TRANSFER, VOUCHER
from cloudgrpc.core.payments.payment_states import CREDITABLE, PaymentState
from cloudgrpc.errors import BackupAwaited, DriveMoving, DriveReplaced, DriveRestored, NotReconciled, NotRestored
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import abandoned_timelines
from cloudgrpc.gateway.meta.backups.models import Backup, LastRestore, ReplayCount
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import kept_items
from cloudgrpc.gateway.meta.models import Cluster, new_id
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.payments import payment_rebuild
from cloudgrpc.gateway.meta.payments.models import Payment
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.replication.models import Chunk, Stray

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.payments.payment_states import CampayHistoryEntry

MAX_LOST_FILES_LISTED = 100
# Payments that failed or were cancelled in the 30 days before the backup may have since succeeded at Campay.
LOOK_BACK_US = 30 * 24 * 3600 * 1_000_000

# Vouchers and transfers aren't recorded in any other system, so only the change log can bring them up to date.
IS_CAMPAY_PAYMENT = Payment.mode.not_in([VOUCHER, TRANSFER])


@dataclass(frozen=True)
class RestoreState:
    cluster_id: str
    # None if the database accepts writes.
    restored_at: int | None
    backup_made_at: int | None
    generation: int
    is_stopped: bool
    is_replaced: bool


@dataclass(frozen=True)
class Reconciliation:
    """The progress of checking the database against the nodes and Campay after a restore."""

    # None once the database accepts writes again.
    restored_at: int | None
    backup_made_at: int
    nodes_waiting: list[str]
    lost: consistency.LostDataSummary
    # The number of payments that Campay is still processing.
    payments_waiting: int
    # The number of payments that need an admin's attention.
    payments_attention: int
    # Whether Campay's payment list has been compared with this database.
    is_compared: bool
    # Whether the gateway has a Campay account, which it needs to compare payments.
    sells: bool
    payments_unknown: list[str]
    # The number of files on the nodes that were stored after the backup.
    files_unknown: int
    # The time of a newer state on the nodes, which the admin can restore instead.
    newer_state_at: int | None

    def describe_pending(self) -> str:
        """Describe the remaining checks, or return "" if there are none."""
        nodes = self.nodes_waiting
        pending = [f"{', '.join(nodes)} must be checked"] if nodes else []
        if not self.is_compared and self.sells:
            pending.append("payments must be reconciled with Campay")
        elif not self.is_compared:
            pending.append("payments can't be reconciled because this gateway has no Campay account")
        return "; ".join(pending)


def get_state() -> RestoreState:
    (current,) = _select_state()
    return current


@prepared.rows(RestoreState)
def _select_state() -> ModelSelect[Cluster]:
    return Cluster.select(
        Cluster.cluster_id,
        Cluster.restored_at,
        Cluster.backup_made_at,
        Cluster.generation,
        Cluster.is_stopped,
        (Cluster.replaced_by != 0).alias("is_replaced"),
    )


@prepared.exists
def is_restored() -> ModelSelect[Cluster]:
    """Return whether the database is read-only after a restore. Admins can still make changes."""
    return Cluster.select(Cluster.cluster_id).where(Cluster.restored_at.is_null(False))


@prepared.exists
def is_stopped() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.cluster_id).where(Cluster.is_stopped)


@prepared.exists
def is_read_only() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.cluster_id).where(Cluster.restored_at.is_null(False) | Cluster.is_stopped)


def check_not_stopped() -> None:
    if is_stopped():
        raise DriveMoving(is_replaced=True if get_state().is_replaced else None)


def check_writable() -> None:
    """Check that the server accepts writes. Raises: DriveMoving, DriveRestored."""
    check_not_stopped()
    if is_restored():
        raise DriveRestored


def describe_contents() -> str:
    """Describe the data that a restore would destroy, or return "" if the database is empty."""
    tables = ((Account, "accounts"), (Node, "nodes"), (Payment, "payments"))
    return next((label for table, label in tables if table.select().exists()), "")


def begin(backup_made_at: int) -> int:
    """Make the database read-only because it has no changes from after this time, and forget any earlier restore.

    Return the time of this restore.
    """
    restored_at = now()
    Cluster.update(restored_at=restored_at, backup_made_at=backup_made_at).execute()
    ReplayCount.delete().execute()
    LastRestore.delete().execute()
    LastRestore.insert(restored_at=restored_at).execute()
    return restored_at


def mark_earlier_point() -> None:
    LastRestore.update(is_earlier_point=True).execute()


def await_backup(cluster_id: str) -> None:
    """Make an empty database a read-only placeholder for the cluster's lost one until a backup is restored.

    The cluster ID comes from a node that knows the cluster secret. That node can then register, so that its backups can
    be read.
    """
    locked(Cluster.select()).get()
    if not describe_contents() and not is_restored():
        Cluster.update(cluster_id=cluster_id, restored_at=now(), backup_made_at=None).execute()
        events.record(kinds.ClusterFound(cluster_id=cluster_id))


def await_other_cluster(cluster_id: str) -> bool:
    """Remove the registered nodes and wait for the backup of the cluster `cluster_id` instead.

    Return False, changing nothing, if this database is no longer waiting for a backup.
    """
    locked(Cluster.select()).get()
    if not is_awaiting_backup():
        return False
    Node.delete().execute()
    Cluster.update(cluster_id=cluster_id).execute()
    events.record(kinds.ClusterFound(cluster_id=cluster_id))
    return True


@prepared.exists
def is_awaiting_backup() -> ModelSelect[Cluster]:
    query = Cluster.select(Cluster.cluster_id)
    return query.where(Cluster.restored_at.is_null(False), Cluster.backup_made_at.is_null())


def get_reconciliation(*, sells: bool) -> Reconciliation:
    """Return the progress of the checks since the restore. `sells` means the gateway has a Campay account.

    Raises: NotRestored, DriveReplaced, BackupAwaited.
    """
    row = Cluster.get()
    if row.restored_at is None:
        raise DriveReplaced if row.replaced_by else NotRestored
    if row.backup_made_at is None:
        raise BackupAwaited
    return _build_reconciliation(row, row.restored_at, sells=sells)


def allow_writes(operator: str, grace_us: int, *, sells: bool, force: bool) -> Reconciliation:
    """Accept writes again. With `force`, do so even if some checks are incomplete.

    The checks are an inventory of each node and a comparison of payments with Campay. `sells` means the gateway has a
    Campay account. The generation is increased, so if the old server is still running, it stops when it sees the new
    generation. Other timelines stay on the nodes for at least `grace_us`.

    Raises: NotRestored, DriveReplaced, BackupAwaited, NotReconciled.
    """
    row = locked(Cluster.select()).get()
    if row.restored_at is None:
        raise DriveReplaced if row.replaced_by else NotRestored
    if row.backup_made_at is None:
        raise BackupAwaited
    progress = _build_reconciliation(row, row.restored_at, sells=sells)
    pending = progress.describe_pending()
    if pending and not force:
        raise NotReconciled(waiting=pending)
    Cluster.update(restored_at=None, generation=compute_next_generation(row.generation, now())).execute()
    _start_grace_periods(row.restored_at)
    # This `Backup` row is a placeholder for the restored backup and all later ones, because the admin may still want to
    # restore one of them instead.
    hold = Backup.create(backup_id=new_id(), began_at=row.backup_made_at or 0, made_at=now())
    is_earlier_point = LastRestore.select().where(LastRestore.is_earlier_point).exists()
    abandoned_timelines.start_expiry(grace_us, hold.backup_id, is_earlier_point=is_earlier_point)
    reconciled = kinds.ClusterReconciled(
        not_waited_for=pending,
        chunks_lost=progress.lost.chunks,
        files_lost=progress.lost.files,
        files_unknown=progress.files_unknown,
    )
    events.record(reconciled, operator=operator)
    return progress


def _start_grace_periods(restored_at: int) -> None:
    """Start the grace period for chunks that were stored after the backup.

    By allowing writes, the admin confirms that these chunks belong to this cluster.

    The grace period can't start any earlier, because until now the admin could have restored a later backup that needs
    these chunks. The same applies to chunks from uploads that were in progress when the backup was made.
    """
    now_us = now()
    Chunk.update(unreferenced_at=now_us).where(Chunk.unreferenced_at >= restored_at).execute()
    kept_items.reconcile(now_us)
    accept_unknown_files()


def accept_unknown_files() -> None:
    """Start a full grace period for the unknown files on the nodes, which the admin has accounted for."""
    Stray.update(first_seen_at=now()).where(Stray.doomed_at.is_null()).execute()
    adopt_unknown_files()


def adopt_unknown_files() -> None:
    """Record each unknown file on the nodes as an unused chunk, since having too many stops garbage collection."""
    now_us = now()
    Chunk.insert_from(
        _unknown_strays().select(Stray.chunk_id, Value(0), Value(""), Value(now_us), Value(now_us)).distinct(),
        [Chunk.chunk_id, Chunk.length, Chunk.checksum, Chunk.created_at, Chunk.unreferenced_at],
    ).execute()
    # Trigger a new inventory to clear the warning about unknown files.
    Node.update(inventory_at=None).where(~Node.is_collecting).execute()


def _unknown_strays() -> ModelSelect[Stray]:
    return Stray.select().where(
        Stray.doomed_at.is_null() & ~fn.EXISTS(Chunk.select(SQL("1")).where(Chunk.chunk_id == Stray.chunk_id))
    )


def may_differ_at_campay(backup_made_at: int) -> Expression:
    """Return the condition for payments whose state at Campay may differ from the backup."""
    is_recent = Payment.created_at > backup_made_at - LOOK_BACK_US
    may_have_been_sent = Payment.is_unclear | Payment.reference.is_null(False)
    # A payment rebuilt from Campay's history has no account. Once an admin closes it, it's no longer polled.
    is_settled = (Payment.account_id == "") & Payment.look_at.is_null()
    may_succeed_late = Payment.state.in_(CREDITABLE) & is_recent & may_have_been_sent & ~is_settled
    return IS_CAMPAY_PAYMENT & ((Payment.state == PaymentState.PROCESSING) | may_succeed_late)


def list_payments_to_recheck(mode: str) -> list[str] | None:
    """Return the payments of this mode whose state at Campay may differ from the backup.

    Return None if nothing was restored, or if the payments have already been compared.
    """
    row = Cluster.get()
    if row.restored_at is None or row.backup_made_at is None or _is_compared():
        return None
    query = Payment.select(Payment.payment_id).where(
        (Payment.mode == mode) & may_differ_at_campay(row.backup_made_at or 0)
    )
    return [payment_id for (payment_id,) in rows(query.order_by(Payment.created_at))]


def was_restored_within(age_us: int) -> bool:
    return LastRestore.select().where(LastRestore.restored_at > now() - age_us).exists()


def record_comparison(transactions: Sequence[CampayHistoryEntry], mode: str) -> list[str]:
    """Record that Campay's list of payments since the backup has been compared with the database.

    `transactions` contains the list items that refer to one of our payments. Create a payment for each one that is
    missing from the database, and return the IDs of those payments.
    """
    row = locked(Cluster.select()).get()
    unknown = [item for item in transactions if payment_rebuild.add(item, mode)]
    for item in unknown:
        text = (
            f"Campay has a payment of {_describe_payment(item.amount_xaf, item.phone, item.reference)} that was "
            "missing from the database"
        )
        events.record(kinds.UnknownPaymentFound(transaction=text, reference=item.reference, payment_id=item.payment_id))
    if row.restored_at is not None and not _is_compared():
        LastRestore.update(are_payments_compared=True).execute()
        events.record(kinds.PaymentsCompared(missing=len(unknown)))
    return [item.payment_id for item in unknown]


def _describe_payment(amount_xaf: int | None, phone: str, reference: str | None) -> str:
    return f"{amount_xaf or '?'} XAF from {phone or 'an unknown number'} with reference {reference}"


def _build_reconciliation(row: Cluster, restored_at: int, *, sells: bool) -> Reconciliation:
    """Collect the progress of the checks since the restore, and any lost or unknown data that they found.

    A node counts as checked once an inventory has compared its files with the restored database. Payments without an
    account were rebuilt from Campay's list. `sells` means the gateway has a Campay account.
    """
    waiting = Node.inventory_at.is_null() | (Node.inventory_at < restored_at)
    waiting |= Node.is_online & Node.inventory_asked_at.is_null(False)
    nodes = rows(Node.select(Node.node_id).where(waiting).order_by(Node.node_id))
    ownerless = Payment.select().where(Payment.account_id == "", Payment.state == PaymentState.PROCESSING)
    unknown = [
        f"{_describe_payment(payment.amount_xaf, payment.phone, payment.reference)} (payment {payment.payment_id})"
        for payment in ownerless.order_by(Payment.created_at)
    ]
    is_open = IS_CAMPAY_PAYMENT & (Payment.state == PaymentState.PROCESSING) & (Payment.attention == "")
    payments = Payment.select(fn.COUNT(Payment.payment_id)).where(is_open).scalar()
    alternative = abandoned_timelines.find_alternative()
    return Reconciliation(
        restored_at=restored_at,
        backup_made_at=row.backup_made_at or 0,
        nodes_waiting=[node_id for (node_id,) in nodes],
        lost=consistency.find_lost(MAX_LOST_FILES_LISTED),
        payments_waiting=int(payments),
        payments_attention=Payment.select().where(SQL("attention <> ''")).count(),
        # There's nothing to compare if there's no Campay account and no Campay payments.
        is_compared=_is_compared() or (not sells and not Payment.select().where(IS_CAMPAY_PAYMENT).exists()),
        sells=sells,
        payments_unknown=unknown,
        files_unknown=_unknown_strays().count(),
        newer_state_at=alternative.made_at if alternative else None,
    )


def _is_compared() -> bool:
    return LastRestore.select().where(LastRestore.are_payments_compared).exists()
