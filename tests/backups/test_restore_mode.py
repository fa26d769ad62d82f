"""Test that a restored server deletes nothing, lists what to check, and allows writes once reconciled or forced."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.payments.payment_states import Listed, State
from cloudgrpc.errors import NotReconciled, NotRestored
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.db import now
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.payments import payments
from cloudgrpc.meta.replication import copies, orphans
from support.metadata.backups import another, back_up, pay, restore
from support.metadata.meta_database import HOUR, Meta

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.meta.database.restore_mode import Reconciliation

pytestmark = pytest.mark.quick

DAY = 24 * HOUR


def restored(database: Meta) -> None:
    """Mark the cluster as just restored from a backup."""
    database.sql("UPDATE cluster SET restored_at = 1, backup_made_at = 1")
    database.age("cluster", "restored_at", -database.run(now) + 1)


def looked(database: Meta, *, sells: bool = False) -> Reconciliation:
    return database.read(restore_mode.reconciliation, sells=sells)


def open_up(database: Meta, *, sells: bool = False, force: bool = False) -> Reconciliation:
    return database.run(restore_mode.allow_writes, "boss", grace_us=0, sells=sells, force=force)


def inventory(database: Meta, node_id: str) -> None:
    database.run(nodes.note_inventory, node_id, is_collecting=True, files=1, unknown=0)


def test_nothing_goes_until_it_is_reconciled(database: Meta) -> None:
    alice = database.enroll()
    orphan, stray, doomed, aging = database.orphan(alice), new_id(), database.orphan(alice), database.orphan(alice)
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{doomed}'")
    database.compare("pool", stray, orphan, doomed, aging)
    database.age("chunk", "unreferenced_at", 9 * DAY, "unreferenced_at IS NOT NULL")
    database.age("stray", "first_seen_at", 9 * DAY)
    inventory(database, "pool")
    restored(database)

    def collect() -> tuple[int, bool, list[str], int]:
        database.sql(f"DELETE FROM copy WHERE chunk_id = '{orphan}'")  # leaves a chunk with no copies
        return (
            database.run(orphans.doom_orphans, DAY, 10),
            database.run(orphans.doom_stray, "pool", stray, DAY, [], 1),
            database.read(orphans.doomed_on, "pool", 10),
            database.run(orphans.forget_bare_chunks, DAY, 10),
        )

    assert collect() == (0, False, [], 0)
    inventory(database, "pool")
    open_up(database)
    # Unknown files only start to age now. Until this point, restoring a later backup could have accounted for them.
    dooms, dooms_stray, deletes, forgets = collect()
    assert (dooms, dooms_stray, set(deletes), forgets) == (1, False, {doomed, aging}, 1)
    database.age("stray", "first_seen_at", 9 * DAY)
    _, dooms_stray, deletes, _ = collect()
    assert (dooms_stray, set(deletes)) == (True, {doomed, aging, stray})


def test_it_opens_when_every_node_was_looked_at(database: Meta) -> None:
    database.enroll()
    database.add_node("n1")
    inventory(database, "n1")
    database.age("node", "inventory_at", HOUR, "node_id = 'n1'")  # taken before the restore
    restored(database)
    for waiting in (["n1", "pool"], ["pool"]):
        assert looked(database).nodes_waiting == waiting
        with pytest.raises(NotReconciled, match=", ".join(waiting)):
            open_up(database)
        assert database.read(restore_mode.is_restored)
        inventory(database, waiting[0])
    assert looked(database).waiting() == ""
    open_up(database)
    assert not database.read(restore_mode.is_restored)
    assert database.events("cluster.reconciled") == 1
    with pytest.raises(NotRestored):
        looked(database)
    with pytest.raises(NotRestored):
        open_up(database, force=True)


def test_what_was_stored_after_the_backup_does_not_stop_collecting_once_it_is_open(database: Meta) -> None:
    database.enroll()
    restored(database)
    later = [new_id() for _ in range(3)]
    assert database.compare("pool", *later).unknown == 3
    assert looked(database).files_unknown == 3
    open_up(database, force=True)
    assert database.compare("pool", *later).unknown == 0
    assert database.run(orphans.doom_orphans, 0, 10) == 0
    database.age("stray", "first_seen_at", DAY)
    assert all(database.run(orphans.doom_stray, "pool", one, HOUR, [], 1) for one in later)
    assert set(database.read(orphans.doomed_on, "pool", 10)) == set(later)


def test_a_copy_that_was_to_go_is_the_last_one_maybe_and_stays(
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
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        for node_id in ("n1", "n2"):
            meta.add_node(node_id)
        meta.compare("n1", listed_at=meta.run(now) + 1)
        meta.compare("n2", chunk_id)
        open_up(meta, force=True)
        assert meta.read(orphans.doomed_on, "n2", 10) == []
        # The copy only counts as good after it has been verified.
        assert (chunk_id, "n2") in [(one.chunk_id, one.node_id) for one in meta.read(copies.doubts, 10)]
        assert meta.run(copies.add_good, chunk_id, "n2")


def test_what_an_upload_sent_that_ended_with_the_restore_keeps_its_grace_from_the_opening_on(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    """The upload may have finished after the backup was taken, so a later backup could contain its file."""
    alice = database.enroll()
    sent = database.send(database.begin(alice, "a.txt", 5), 0, 5)
    data = back_up(database)
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        for table, column in (("cluster", "restored_at"), ("chunk", "unreferenced_at")):
            meta.age(table, column, 9 * DAY)
        open_up(meta, force=True)
        assert meta.run(orphans.doom_orphans, DAY, 10) == 0
        meta.age("chunk", "unreferenced_at", 2 * DAY)
        assert meta.run(orphans.doom_orphans, DAY, 10) == 1
        assert meta.state(sent, "pool") == "doomed"


def test_it_tells_what_is_lost_and_opens_by_force(database: Meta) -> None:
    alice = database.enroll()
    (chunk_id,) = database.chunks_of(database.put(alice, "a.txt", 5))
    restored(database)
    assert looked(database).lost.files == 0
    database.compare("pool", listed_at=database.run(now) + 1)
    assert database.state(chunk_id, "pool") == "bad"
    found = looked(database)
    assert (found.lost.chunks, found.lost.files, found.lost.some) == (1, 1, [f"{alice.email}: /a.txt"])
    open_up(database, force=True)
    ((details,),) = database.rows("SELECT details FROM event WHERE kind = 'cluster.reconciled'")
    assert "pool" in details
    assert "boss" in details


def test_payments_are_asked_about_again(database: Meta, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    alice = database.enroll()
    moment = database.run(now)
    pending = pay(database, alice, State.PENDING)
    processing = pay(database, alice, State.PROCESSING, reference="r1", look_at=None, looks=99)
    failed = pay(database, alice, State.FAILED, reference="r2")
    cancelled = pay(database, alice, State.CANCELLED, is_unclear=True)
    pay(database, alice, State.FAILED)  # definitely never sent to Campay
    pay(database, alice, State.FAILED, reference="r3", created_at=moment - 31 * DAY)
    pay(database, alice, State.COMPLETED, reference="r4")
    elsewhere = pay(database, alice, State.PROCESSING, reference="r5", mode="sandbox")
    data = back_up(database)
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        doubtful = {pending, processing, failed, cancelled}
        due = meta.read(restore_mode.payments_to_read, "demo")
        assert due is not None
        assert set(due) == doubtful
        assert set(meta.run(payments.take_due, "demo", HOUR, 99)) == doubtful
        # A payment that was still pending in the backup may have been sent to Campay since then.
        assert meta.rows(f"SELECT state FROM payment WHERE payment_id = '{pending}' AND is_unclear") == [
            ("processing",)
        ]
        assert meta.read(restore_mode.payments_to_read, "sandbox") == [elsewhere]
        assert looked(meta, sells=True).payments_waiting == 3


def test_it_waits_until_campays_history_was_compared(database: Meta) -> None:
    alice = database.enroll()
    restored(database)
    inventory(database, "pool")
    assert looked(database).waiting() == "", "who never sold anything has nothing to compare"
    known = pay(database, alice, State.FAILED, reference="r1")
    for sells, words in (
        (True, "must be reconciled with Campay"),
        (False, "can't be reconciled.* no Campay account"),
    ):
        with pytest.raises(NotReconciled, match=words):
            open_up(database, sells=sells)
    lost = new_id()
    told = [Listed(*names, 500, "SUCCESSFUL") for names in (("r1", new_id()), ("r2", known), ("r3", lost))]
    assert database.run(restore_mode.note_compared, told, "demo") == [lost]
    assert database.run(restore_mode.note_compared, told, "demo") == [], "once"
    assert database.read(restore_mode.payments_to_read, "demo") is None
    (unknown,) = looked(database, sells=True).payments_unknown
    assert unknown == f"500 XAF from an unknown number with reference r3 (payment {lost})"
    assert database.events("payment.unknown") == 1
    open_up(database, sells=True)
