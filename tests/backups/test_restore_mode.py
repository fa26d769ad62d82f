"""Test that a restored server deletes nothing, lists what to check, and allows writes once reconciled or forced."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.payments.payment_states import CampayHistoryEntry, PaymentState
from cloudgrpc.errors import NotReconciled, NotRestored
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.payments import payments
from cloudgrpc.gateway.meta.replication import copies, orphans
from support.metadata.backups import add_payment, another_database, back_up, restore
from support.metadata.meta_database import HOUR, Meta

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.gateway.meta.backups.restore_mode import Reconciliation

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

DAY = 24 * HOUR


def mark_restored(database: Meta) -> None:
    """Mark the cluster as just restored from a backup."""
    database.run(restore_mode.begin, backup_made_at=1)


def read_reconciliation(database: Meta, *, sells: bool = False) -> Reconciliation:
    return database.read(restore_mode.get_reconciliation, sells=sells)


def allow_writes(database: Meta, *, sells: bool = False, force: bool = False) -> Reconciliation:
    return database.run(restore_mode.allow_writes, "boss", grace_us=0, sells=sells, force=force)


def record_inventory(database: Meta, node_id: str) -> None:
    database.run(nodes.record_inventory, node_id, is_collecting=True, files=1, unknown=0)


def test_garbage_collection_is_paused_until_reconciled(database: Meta) -> None:
    alice = database.enroll()
    orphan, stray, doomed, aging = database.orphan(alice), new_id(), database.orphan(alice), database.orphan(alice)
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{doomed}'")
    database.compare("pool", stray, orphan, doomed, aging)
    database.age("chunk", "unreferenced_at", 9 * DAY, "unreferenced_at IS NOT NULL")
    database.age("stray", "first_seen_at", 9 * DAY)
    record_inventory(database, "pool")
    mark_restored(database)

    def collect() -> tuple[int, bool, list[str], int]:
        database.sql(f"DELETE FROM copy WHERE chunk_id = '{orphan}'")  # leaves a chunk with no copies
        return (
            database.run(orphans.mark_orphans_for_deletion, DAY, 10),
            database.run(orphans.mark_stray_for_deletion, "pool", stray, DAY, [], 1),
            database.read(orphans.list_pending_deletions, "pool", 10),
            database.run(orphans.prune_chunk_rows, DAY, 10),
        )

    assert collect() == (0, False, [], 0)
    record_inventory(database, "pool")
    allow_writes(database)
    # The grace period for stray files (on a node but not in the database) only starts now that writes are allowed.
    # Until then, the admin could have restored a later backup that refers to them.
    marked_count, is_stray_marked, to_delete, forgotten_count = collect()
    assert (marked_count, is_stray_marked, set(to_delete), forgotten_count) == (1, False, {doomed, aging}, 1)
    database.age("stray", "first_seen_at", 9 * DAY)
    _, is_stray_marked, to_delete, _ = collect()
    assert (is_stray_marked, set(to_delete)) == (True, {doomed, aging, stray})


def test_reopening_requires_inventory_from_every_node(database: Meta) -> None:
    database.enroll()
    database.add_node("n1")
    record_inventory(database, "n1")
    database.age("node", "inventory_at", HOUR, "node_id = 'n1'")  # taken before the restore
    mark_restored(database)
    for waiting in (["n1", "pool"], ["pool"]):
        assert read_reconciliation(database).nodes_waiting == waiting
        with pytest.raises(NotReconciled, match=", ".join(waiting)):
            allow_writes(database)
        assert database.read(restore_mode.is_restored)
        record_inventory(database, waiting[0])
    assert read_reconciliation(database).describe_pending() == ""
    allow_writes(database)
    assert not database.read(restore_mode.is_restored)
    assert database.events("cluster.reconciled") == 1
    with pytest.raises(NotRestored):
        read_reconciliation(database)
    with pytest.raises(NotRestored):
        allow_writes(database, force=True)


def test_chunks_stored_after_backup_do_not_block_collection_after_reopening(database: Meta) -> None:
    database.enroll()
    mark_restored(database)
    later = [new_id() for _ in range(3)]
    assert database.compare("pool", *later).unknown == 3
    assert read_reconciliation(database).files_unknown == 3
    allow_writes(database, force=True)
    assert database.compare("pool", *later).unknown == 0
    assert database.run(orphans.mark_orphans_for_deletion, 0, 10) == 0
    database.age("stray", "first_seen_at", DAY)
    assert all(database.run(orphans.mark_stray_for_deletion, "pool", chunk_id, HOUR, [], 1) for chunk_id in later)
    assert set(database.read(orphans.list_pending_deletions, "pool", 10)) == set(later)


@pytest.mark.lengthy
def test_copy_marked_for_deletion_is_kept_after_restore_in_case_it_is_last(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    """Keep a copy that the backup has marked for deletion.

    Since the backup, it may have been deleted and then recreated after the other copies were lost.
    """
    alice = database.enroll()
    for node_id in ("n1", "n2"):
        database.add_node(node_id)
    (chunk_id,) = database.chunks_of(database.put(alice, "a.txt", 5, on=("n1", "n2")))
    database.sql("UPDATE copy SET state = 'doomed' WHERE node_id = 'n2'")
    data = back_up(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        for node_id in ("n1", "n2"):
            meta.add_node(node_id)
        meta.compare("n1", listed_at=meta.run(now) + 1)
        meta.compare("n2", chunk_id)
        allow_writes(meta, force=True)
        assert meta.read(orphans.list_pending_deletions, "n2", 10) == []
        # The copy only counts as good after it has been verified.
        assert (chunk_id, "n2") in [
            (copy.chunk_id, copy.node_id) for copy in meta.read(copies.find_recheck_candidates, 10)
        ]
        assert meta.run(copies.record_good_copy, chunk_id, "n2")


@pytest.mark.lengthy
def test_grace_period_of_upload_aborted_by_restore_starts_at_reopening(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    """The chunks of an upload that was unfinished in the backup must outlast the restore.

    The upload may have finished after the backup was taken, so a later backup could contain its file.
    """
    alice = database.enroll()
    sent = database.send(database.begin(alice, "a.txt", 5), 0, 5)
    data = back_up(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        for table, column in (("cluster", "restored_at"), ("chunk", "unreferenced_at")):
            meta.age(table, column, 9 * DAY)
        allow_writes(meta, force=True)
        assert meta.run(orphans.mark_orphans_for_deletion, DAY, 10) == 0
        meta.age("chunk", "unreferenced_at", 2 * DAY)
        assert meta.run(orphans.mark_orphans_for_deletion, DAY, 10) == 1
        assert meta.state(sent, "pool") == "doomed"


def test_reconciliation_reports_lost_files_and_can_be_forced(database: Meta) -> None:
    alice = database.enroll()
    (chunk_id,) = database.chunks_of(database.put(alice, "a.txt", 5))
    mark_restored(database)
    assert read_reconciliation(database).lost.files == 0
    database.compare("pool", listed_at=database.run(now) + 1)
    assert database.state(chunk_id, "pool") == "bad"
    reconciliation = read_reconciliation(database)
    assert (reconciliation.lost.chunks, reconciliation.lost.files, reconciliation.lost.some) == (
        1,
        1,
        [f"{alice.email}: /a.txt"],
    )
    allow_writes(database, force=True)
    ((details,),) = database.rows("SELECT details FROM event WHERE kind = 'cluster.reconciled'")
    assert "pool" in details
    assert "boss" in details


@pytest.mark.lengthy
def test_uncertain_payments_are_rechecked_after_restore(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice = database.enroll()
    moment = database.run(now)
    pending = add_payment(database, alice, PaymentState.PENDING)
    processing = add_payment(database, alice, PaymentState.PROCESSING, reference="r1", look_at=None, looks=99)
    failed = add_payment(database, alice, PaymentState.FAILED, reference="r2")
    cancelled = add_payment(database, alice, PaymentState.CANCELLED, is_unclear=True)
    add_payment(database, alice, PaymentState.FAILED)  # definitely never sent to Campay
    add_payment(database, alice, PaymentState.FAILED, reference="r3", created_at=moment - 31 * DAY)
    add_payment(database, alice, PaymentState.COMPLETED, reference="r4")
    elsewhere = add_payment(database, alice, PaymentState.PROCESSING, reference="r5", mode="sandbox")
    data = back_up(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        uncertain = {pending, processing, failed, cancelled}
        due = meta.read(restore_mode.list_payments_to_recheck, "demo")
        assert due is not None
        assert set(due) == uncertain
        assert set(meta.run(payments.take_due, "demo", HOUR, 99)) == uncertain
        # A payment that was still pending in the backup may have been sent to Campay since then.
        assert meta.rows(f"SELECT state FROM payment WHERE payment_id = '{pending}' AND is_unclear") == [
            ("processing",)
        ]
        assert meta.read(restore_mode.list_payments_to_recheck, "sandbox") == [elsewhere]
        assert read_reconciliation(meta, sells=True).payments_waiting == 3


def test_reopening_waits_for_comparison_with_campay_history(database: Meta) -> None:
    alice = database.enroll()
    mark_restored(database)
    record_inventory(database, "pool")
    assert read_reconciliation(database).describe_pending() == "", "who never sold anything has nothing to compare"
    known = add_payment(database, alice, PaymentState.FAILED, reference="r1")
    for sells, message in (
        (True, "must be reconciled with Campay"),
        (False, "can't be reconciled.* no Campay account"),
    ):
        with pytest.raises(NotReconciled, match=message):
            allow_writes(database, sells=sells)
    lost = new_id()
    transactions = [
        CampayHistoryEntry(*names, 500, "SUCCESSFUL") for names in (("r1", new_id()), ("r2", known), ("r3", lost))
    ]
    assert database.run(restore_mode.record_comparison, transactions, "demo") == [lost]
    assert database.run(restore_mode.record_comparison, transactions, "demo") == [], "once"
    assert database.read(restore_mode.list_payments_to_recheck, "demo") is None
    (unknown,) = read_reconciliation(database, sells=True).payments_unknown
    assert unknown == f"500 XAF from an unknown number with reference r3 (payment {lost})"
    assert database.events("payment.unknown") == 1
    allow_writes(database, sells=True)


def test_comparison_with_campay_outlasts_its_events_but_not_the_next_restore(database: Meta) -> None:
    assert not database.read(restore_mode.was_restored_within, DAY)
    mark_restored(database)
    database.run(restore_mode.record_comparison, [], "production")
    database.sql("DELETE FROM event")
    assert read_reconciliation(database, sells=True).is_compared
    assert database.read(restore_mode.was_restored_within, DAY)
    mark_restored(database)
    assert not read_reconciliation(database, sells=True).is_compared
