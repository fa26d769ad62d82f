"""Test what a database does about another timeline on the nodes, and how long it protects that timeline."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.notifications import OVER_QUOTA
from cloudgrpc.core.backups.timelines import LogPoint, TimelineDivergence
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import DriveMoving, DriveReplaced, DriveRestored, FilesNotRecovered, NoNewerState
from cloudgrpc.gateway.meta.backups import (
    abandoned_timelines,
    change_log,
    recent_backups,
    restore_mode,
    rollback,
    server_move,
)
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.payments import receipt_numbers
from cloudgrpc.gateway.meta.payments.models import Countdown
from cloudgrpc.gateway.meta.replication import orphans
from support.metadata.backups import distrust_clock
from support.metadata.purchases import begin

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

GRACE_US = 3 * DAY_US
# Generations and positions come from the clock, so these are from a server whose clock is decades ahead.
LATER_GENERATION = 0xE000_0000
LATER_POSITION = "e00000000000"


def find_timeline(database, position=LATER_POSITION, **facts):
    point = LogPoint(position, f"writer {position}", {f"writer {position}": position})
    generation = database.run(restore_mode.get_state).generation
    timeline = replace(TimelineDivergence(point, generation, database.run(now), position, 0, is_brief=False), **facts)
    assert database.run(rollback.record, timeline, GRACE_US, 8 * DAY_US)
    return timeline


def reopen(database):
    database.run(restore_mode.allow_writes, "boss", GRACE_US, sells=False, force=True)


@pytest.mark.parametrize(
    "notice", [find_timeline, lambda database: database.run(rollback.mark_reverted)], ids=["detected", "marked"]
)
def test_rollback_drops_sessions_proofs_and_countdowns_and_skips_receipt_numbers(database, alice, notice):
    database.verify_email(alice.email)
    database.run(Countdown.create, account=alice.account_id, kind=OVER_QUOTA, warnings=3, stepped_at=1)
    notice(database)
    for table in ("session", "proof", "countdown"):
        assert not database.rows(f"SELECT 1 FROM {table}"), table
    assert database.run(receipt_numbers.get_highest) >= receipt_numbers.SKIP_MARGIN


def test_rolled_back_server_is_read_only_and_treats_pending_payment_as_sent(database, alice):
    begin(database, alice)
    find_timeline(database)
    with pytest.raises(DriveRestored):
        database.run(restore_mode.check_writable)
    with pytest.raises(DriveRestored):
        database.run(server_move.stop, "boss")
    assert database.rows("SELECT state, is_unclear FROM payment") == [("processing", True)]


def test_server_continues_after_brief_loss_with_later_names_and_receipt_numbers(database):
    timeline = find_timeline(database, is_brief=True)
    assert not database.run(restore_mode.is_read_only)
    assert database.run(change_log.allocate_point).position > LATER_POSITION
    assert database.run(receipt_numbers.get_highest) >= receipt_numbers.SKIP_MARGIN
    assert not database.run(rollback.record, timeline, GRACE_US, 8 * DAY_US), "it's only handled once"


def test_replaced_server_stays_stopped_unless_forced_and_then_outranks_its_replacement(database):
    find_timeline(database, generation=LATER_GENERATION)
    with pytest.raises(DriveMoving):
        database.run(restore_mode.check_writable)
    with pytest.raises(DriveReplaced):
        database.run(server_move.stop, "boss")
    with pytest.raises(DriveReplaced):
        database.run(rollback.resume, "boss", GRACE_US, force=False)
    database.run(rollback.resume, "boss", GRACE_US, force=True)
    assert database.run(restore_mode.get_state).generation > LATER_GENERATION
    assert database.run(receipt_numbers.get_highest) >= receipt_numbers.SKIP_MARGIN
    assert database.run(abandoned_timelines.list_restorable_names) == [LATER_POSITION]


def test_taking_disks_back_resumes_cleanup_but_keeps_other_servers_files(database, alice):
    page = ("pool", ["ab" * 16], ("", ""), database.run(now), 1)
    assert database.run(orphans.record_differences, *page).unknown == 1
    database.run(lambda: Node.update(is_collecting=False, inventory_at=now()).execute())
    database.age("stray", "first_seen_at", 2 * GRACE_US)
    find_timeline(database, generation=LATER_GENERATION)
    database.run(rollback.resume, "boss", GRACE_US, force=True)

    assert database.rows("SELECT inventory_at FROM node") == [(None,)], "a new inventory is due"
    assert not database.read(orphans.find_differences, *page).unknown
    database.run(lambda: Node.update(is_collecting=True).execute())
    assert not database.read(orphans.find_due_strays, "pool", 0, 1, 10)


def test_reopened_server_outranks_every_generation_on_the_nodes(database):
    find_timeline(database)
    database.run(server_move.observe_generation, LATER_GENERATION)
    reopen(database)
    find_timeline(database, "e00000010000", generation=LATER_GENERATION)
    assert not database.run(restore_mode.is_read_only)


def test_database_is_not_cleared_without_a_restorable_timeline(database):
    find_timeline(database, restore_name="")
    with pytest.raises(NoNewerState):
        database.run(rollback.clear_for_restore)


def test_chunks_are_kept_from_end_of_earliest_timeline_that_has_not_expired(database):
    started_at = database.run(now)
    ends = [started_at - 6 * DAY_US, started_at - 5 * DAY_US]
    for index, made_at in enumerate(ends):
        find_timeline(database, f"e000000{index}0000", generation=-1, made_at=made_at)
    for made_at in ends:
        assert database.run(abandoned_timelines.get_deletion_cutoff, GRACE_US) == made_at
        database.age("abandoned_timeline", "expires_at", GRACE_US + DAY_US, f"made_at = {made_at}")
        assert database.run(abandoned_timelines.get_deletion_cutoff, GRACE_US) == made_at, "its files aren't back"
        database.sql(f"UPDATE abandoned_timeline SET is_kept = FALSE WHERE made_at = {made_at}")
    assert started_at <= database.run(abandoned_timelines.get_deletion_cutoff, GRACE_US) + GRACE_US <= database.run(now)


def test_timeline_expires_a_grace_period_after_reopening_by_a_confirmed_clock(database):
    def expired_after(days):
        database.age("abandoned_timeline", "expires_at", days * DAY_US)
        database.run(rollback.expire_timelines)
        return database.run(abandoned_timelines.list_expired_positions)

    find_timeline(database)
    assert not expired_after(30)
    reopen(database)
    database.run(abandoned_timelines.mark_replayed, LATER_POSITION, LATER_POSITION)
    database.run(abandoned_timelines.clear_warning, LATER_POSITION)
    assert not expired_after(2)
    assert expired_after(2) == {LATER_POSITION}
    database.run(distrust_clock)
    assert not expired_after(0)
    assert database.run(abandoned_timelines.get_deletion_cutoff, GRACE_US) <= 0


def test_timeline_keeps_its_hold_and_nodes_until_it_is_given_up(database):
    for node_id in ("drained", "lost"):
        database.add_node(node_id)
    database.sql("UPDATE node SET is_online = FALSE")
    timeline = find_timeline(database, is_brief=True)
    database.age("abandoned_timeline", "expires_at", 100 * DAY_US)
    database.age("backup", "made_at", 100 * DAY_US)
    database.run(rollback.expire_timelines)
    database.run(recent_backups.delete_expired, GRACE_US)
    assert database.run(abandoned_timelines.list_restorable_names) == [LATER_POSITION]
    with pytest.raises(FilesNotRecovered):
        database.run(node_admin.remove, "drained", "boss", is_lost=False)
    database.run(node_admin.remove, "lost", "boss", is_lost=True)

    database.run(rollback.give_up, timeline.point, "boss")
    assert database.run(abandoned_timelines.list_expired_positions) == {LATER_POSITION}
    database.run(node_admin.remove, "drained", "boss", is_lost=False)


def test_timeline_warning_stays_until_its_payments_and_revocations_are_replayed(database):
    find_timeline(database, is_brief=True)
    for is_reported in (True, False):
        database.run(abandoned_timelines.clear_warning, LATER_POSITION)
        assert database.rows("SELECT is_reported FROM abandoned_timeline") == [(is_reported,)]
        database.run(abandoned_timelines.mark_replayed, LATER_POSITION, LATER_POSITION)


def test_timeline_warning_stays_when_another_node_has_more_of_the_timeline(database):
    writer = find_timeline(database).point.writer
    position = "e00000010000"
    find_timeline(database, position, point=LogPoint(position, writer, {writer: position}))
    assert database.rows("SELECT position, is_reported FROM abandoned_timeline") == [(position, True)]


def test_recovered_timelines_chunks_stop_blocking_garbage_collection_when_it_expires(database):
    def list_adopted_after_finding(chunk_id):
        database.sql(f"INSERT INTO stray (node_id, chunk_id, first_seen_at) VALUES ('disk', '{chunk_id}', 1)")
        database.run(rollback.expire_timelines)
        return {adopted_id for (adopted_id,) in database.rows("SELECT chunk_id FROM chunk")}

    database.add_node("disk")
    find_timeline(database, is_brief=True)
    database.run(abandoned_timelines.mark_replayed, LATER_POSITION, LATER_POSITION)
    database.run(abandoned_timelines.clear_warning, LATER_POSITION)
    assert not list_adopted_after_finding("a")
    database.age("abandoned_timeline", "expires_at", GRACE_US + DAY_US)
    assert list_adopted_after_finding("b") == {"a", "b"}
    assert list_adopted_after_finding("unrelated") == {"a", "b"}


def test_gateway_that_survives_rollback_does_not_count_lost_segment_as_its_history(database):
    writer = change_log.LogWriterIdentity()
    kept = database.run(change_log.allocate_point, writer)
    standby = database.run(change_log.get_state)
    lost = database.run(change_log.allocate_point, writer)
    database.sql(f"UPDATE change_log SET history = '{standby.history}', last_name = '{standby.last_name}'")
    later = database.run(change_log.allocate_point, writer, after=lost.position)
    assert (later.includes(kept), later.includes(lost)) == (True, False)
