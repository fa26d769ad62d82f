"""Test when the backups on the nodes are dropped, and when a backup may not begin."""

from __future__ import annotations

import io

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import DriveMoving, DriveRestored
from cloudgrpc.gateway.meta.backups import backup, change_log, change_marks, node_backups, recent_backups, server_move
from cloudgrpc.gateway.meta.db import now
from support.metadata.backups import distrust_clock
from support.metadata.meta_database import HOUR

pytestmark = pytest.mark.quick

GRACE_US = 3 * DAY_US


@pytest.fixture
def chain(database):
    """Let backups start a chain. The real triggers are slow to create, and these tests add their own marks."""
    database.run(change_log.lock_state)
    database.sql("UPDATE change_log SET triggers_id = 'on'")


def add_backup(database, *, is_tested=True):
    name = database.run(node_backups.begin).name
    made = backup.BackupResult(database.run(now), {}, 1)
    database.run(node_backups.finish, name, database.run(recent_backups.begin), made, ["pool"], is_elsewhere=False)
    if is_tested:
        database.run(node_backups.record_test_passed)
    return name


def pass_days(database, days):
    for table, column in (("node_backup", "began_at"), ("change_log", "created_at"), ("change_log", "passed_at")):
        database.age(table, column, days * DAY_US)


def plan_pruning(database):
    return database.run(lambda: node_backups.plan_pruning(node_backups.get_series(), HOUR, GRACE_US))


def ship_deletion(database, table="entry"):
    database.sql(f"INSERT INTO change_mark (table_name, is_urgent, key_1) VALUES ('{table}', TRUE, 'deleted')")
    written = database.read(change_marks.write_segment, io.BytesIO(), "test")
    assert database.run(change_log.advance, written, database.run(change_log.allocate_point).position, ["pool"])


@pytest.mark.parametrize(
    "erase",
    [
        pytest.param(ship_deletion, id="file"),
        pytest.param(lambda database: ship_deletion(database, "account"), id="account"),
        pytest.param(lambda database: database.run(change_log.end_chain), id="untracked changes"),
    ],
)
def test_backup_is_dropped_eight_days_after_first_erasure_despite_later_ones(database, chain, erase):
    old = add_backup(database)
    erase(database)
    add_backup(database)
    for hours, dropped in ((8 * 24 - 1, set()), (2, {old})):
        erase(database)
        database.age("node_backup", "erased_at", hours * HOUR)
        assert database.run(node_backups.prune, HOUR, GRACE_US) == dropped
    assert database.rows("SELECT backup_id FROM backup") == database.rows("SELECT hold_id FROM node_backup")


@pytest.mark.parametrize(
    "cause",
    [lambda: change_log.record_failure("no node answers"), change_log.end_chain, distrust_clock],
    ids=["failing log", "broken chain", "unconfirmed clock"],
)
def test_rotation_pauses_while_nodes_lack_current_state_or_time_is_unconfirmed(database, chain, cause):
    old = add_backup(database)
    add_backup(database)
    pass_days(database, 30)
    assert plan_pruning(database).names == {old}
    database.run(cause)
    plan = plan_pruning(database)
    assert (plan.names, plan.releasable_hold_ids) == (set(), [])


def test_backup_is_kept_until_newer_one_passes_its_restore_test(database, chain):
    oldest, tested = add_backup(database), add_backup(database)
    pass_days(database, 1)
    add_backup(database, is_tested=False)
    pass_days(database, 30)
    assert plan_pruning(database).names == {oldest}
    database.run(node_backups.record_test_passed)
    assert plan_pruning(database).names == {oldest, tested}


def test_backups_from_before_restore_are_kept_for_grace_period_and_until_good_backup(database, chain):
    name = add_backup(database)
    for is_past_grace in (False, True):
        pass_days(database, 2)
        assert plan_pruning(database).is_past_grace == is_past_grace
    database.run(node_backups.fail, name, "it can't be restored")
    assert not plan_pruning(database).is_past_grace


def test_read_only_server_begins_no_backup(database):
    database.run(server_move.stop, "boss")
    with pytest.raises(DriveMoving):
        database.run(node_backups.begin)
    database.sql("UPDATE cluster SET is_stopped = FALSE, restored_at = 1")
    with pytest.raises(DriveRestored):
        database.run(node_backups.begin)
