"""Going back only shows something to people who could see it when it went away, and never stops an honest undo."""

from __future__ import annotations

import importlib
from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions, KeyScope
from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.rewind_planner import RewindOptions, RewindStep
from cloudgrpc.errors import VersionUnknown, WouldReveal
from cloudgrpc.gateway.meta.accounts import access_keys
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, copying, files, kept_restores, rewinding, trash, tree, versions
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.teams import roles
from support.metadata.backup_keys import add_backup_key, list_kept
from support.metadata.design_team import DesignTeam
from support.metadata.meta_database import KEEP, LIMITS
from trash.test_rewind_audiences_meta import ANYWHERE, POLICY, publish, visible_sizes
from trash.test_rewind_meta import read_tree, rewind

pytestmark = pytest.mark.quick

DRAFT, FINAL, DAMAGED = 1, 2, 3


@pytest.fixture
def team(database, alice):
    return DesignTeam(database, alice)


def move(database, owner, entry_id, folder_id, name=""):
    database.run(changes.move, owner, entry_id, changes.MoveTarget(folder_id, name), LIMITS)


def share(database, owner, entry_id, member):
    database.run(sharing.share, owner, entry_id, member.email, sharing.Terms("read", None))


def add_edited_file(database, owner, folder_id="", name="plan"):
    database.put(owner, name, DRAFT, parent_id=folder_id)
    file_id = database.put(owner, name, FINAL, parent_id=folder_id)
    # These uploads all have the same digest, and restoring the same content would do nothing.
    database.sql("UPDATE version SET mode = size_bytes")
    return file_id


def add_public_folder(database, owner, name="public"):
    folder_id = database.mkdir(owner, name)
    publish(database, owner, folder_id)
    return folder_id


def add_folder_key(database, owner, folder_id):
    options = AccessKeyOptions("client", database.read(tree.resolve_folder, owner, folder_id).owner_names)
    manager = next(iter(database.read(roles.list_managers, owner.email)), None)
    key = database.run(access_keys.create, owner.email, options, new_id(), LIMITS, manager=manager)
    return replace(owner, root_id=folder_id, key=KeyScope(key.key_id, key.name, is_confined=True, is_read_only=True))


def list_unseen(database, owner, file_id):
    listed, _ = database.read(versions.list_page, owner, file_id, None, 9)
    return [version.size_bytes for version in listed if version.is_unpublished]


# What stays hidden


@pytest.mark.parametrize("way", ["itself", "in its folder", "in its folder, then out of that"])
def test_draft_needs_consent_after_the_undo_log_has_expired(database, alice, way):
    public_id = add_public_folder(database, alice)
    folder_id = database.mkdir(alice, "work")
    file_id = add_edited_file(database, alice, folder_id)
    move(database, alice, file_id if way == "itself" else folder_id, public_id)
    if way.endswith("out of that"):
        move(database, alice, file_id, public_id)
    database.sql("DELETE FROM former_state")
    assert list_unseen(database, alice, file_id) == [DRAFT]
    with pytest.raises(WouldReveal):
        database.run(versions.restore, alice, file_id, 1, None, KEEP)
    assert visible_sizes(database, alice, file_id) == [FINAL, DRAFT]
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP, reveals=True) == 3


def test_undo_does_not_move_a_folder_out_of_managers_only_after_a_save_in_it(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    restore_point = database.run(now)
    team.move(news_id, team.folder_id)
    team.rewind(restore_point)
    plan = team.plan_rewind(None)
    database.put(alice, "payroll.txt", 1, parent_id=news_id)
    step = RewindStep(news_id, place=(team.folder_id, "News"))
    assert database.run(rewinding.apply_steps, replace(plan, steps=[step]), [step], LIMITS).failed_id == news_id
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/payroll.txt"]


def test_rewind_does_not_reverse_a_move_to_managers_only_that_commits_late(database, team, alice):
    file_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    restore_point = database.run(now)
    move(database, team.owner, file_id, None, "pay.old")
    plan = team.plan_rewind(restore_point)
    team.move(file_id, team.managers_folder_id)
    # The move read the clock before the rewind began.
    database.sql(f"UPDATE former_state SET ended_at = {plan.job.began_at - 1} WHERE ended_at >= {plan.job.began_at}")
    assert database.run(rewinding.apply_steps, plan, plan.steps, LIMITS).failed_id == file_id
    assert team.list_paths() == ["/Managers only/pay.old"]


@pytest.mark.both_databases
def test_rewind_that_races_a_move_to_managers_only_leaves_the_file_there(database, team, alice):
    folder_id = database.mkdir(alice, "HR", team.folder_id)
    file_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    restore_point = database.run(now)
    team.move(file_id, folder_id)
    plan = team.plan_rewind(restore_point)
    progress, _ = database.race(
        [
            lambda: rewinding.apply_steps(plan, plan.steps, LIMITS),
            lambda: changes.move(team.owner, folder_id, changes.MoveTarget(team.managers_folder_id), LIMITS),
        ]
    )
    moved_at = dict(database.rows("SELECT entry_id, MAX(ended_at) FROM former_state GROUP BY entry_id"))
    is_rewound_first = moved_at[file_id] > plan.job.began_at and moved_at[file_id] < moved_at[folder_id]
    assert ("/Design/pay" in team.list_paths()) == is_rewound_first == (not progress.failed_id)


def test_folder_key_sees_previous_versions_as_a_member_would(database, team, alice):
    early_id = add_edited_file(database, alice, team.folder_id, "early")
    folder_id = database.mkdir(alice, "Client", team.folder_id)
    team.move(early_id, folder_id)
    key = add_folder_key(database, team.owner, folder_id)
    offer_id = add_edited_file(database, alice, team.managers_folder_id, "offer")
    team.move(offer_id, folder_id)
    database.put(alice, "offer", DAMAGED, parent_id=folder_id)

    assert visible_sizes(database, key, early_id) == [FINAL]
    assert visible_sizes(database, key, offer_id) == [DAMAGED, FINAL]
    with pytest.raises(VersionUnknown):
        database.read(files.find_file, key, offer_id, 1)
    assert [database.read(files.find_file, key, offer_id, number).size_bytes for number in (2, 3)] == [FINAL, DAMAGED]
    backup_key = replace(key, key=KeyScope("id", "restic", is_confined=True, is_read_only=False, is_for_backups=True))
    assert visible_sizes(database, backup_key, offer_id) == [DAMAGED, FINAL, DRAFT]


@pytest.mark.parametrize("grant", ["link", "share", "key"])
def test_version_replaced_in_managers_only_stays_hidden_when_access_is_turned_back_on(
    database, team, alice, bob, grant
):
    folder_id = database.mkdir(alice, "Client", team.folder_id)
    team.link(team.owner, folder_id)
    share(database, team.owner, folder_id, bob)
    key = add_folder_key(database, team.owner, folder_id)
    team.move(folder_id, team.managers_folder_id)
    file_id = add_edited_file(database, alice, folder_id)
    if grant == "link":
        database.run(links.change, team.owner, team.list_links()[0].link_id, {}, POLICY)
        assert list_unseen(database, team.owner, file_id) == [DRAFT]
    elif grant == "share":
        share(database, team.owner, folder_id, bob)
        assert visible_sizes(database, bob, file_id) == [FINAL]
    else:
        database.run(access_keys.resume, team.owner.account_id, "client")
        assert visible_sizes(database, key, file_id) == [FINAL]


@pytest.mark.parametrize("grant", ["link", "share"])
def test_draft_replaced_during_any_suspension_stays_hidden(database, alice, bob, grant):
    folder_id = database.mkdir(alice, "Client")
    publish(database, alice, folder_id) if grant == "link" else share(database, alice, folder_id, bob)
    database.sql(f"UPDATE {grant} SET is_suspended = TRUE")
    file_id = add_edited_file(database, alice, folder_id)
    if grant == "link":
        database.run(links.change, alice, database.rows("SELECT link_id FROM link")[0][0], {}, POLICY)
    else:
        share(database, alice, folder_id, bob)
        assert visible_sizes(database, bob, file_id) == [FINAL]
    assert list_unseen(database, alice, file_id) == [DRAFT]


def test_turning_a_key_back_on_hides_nothing_from_other_readers(database, team, alice, bob):
    folder_id = database.mkdir(alice, "Client", team.folder_id)
    add_folder_key(database, team.owner, folder_id)
    team.move(folder_id, team.managers_folder_id)
    share(database, team.owner, folder_id, bob)
    file_id = add_edited_file(database, alice, folder_id)
    database.run(access_keys.resume, team.owner.account_id, "client")
    assert visible_sizes(database, bob, file_id) == [FINAL, DRAFT]
    assert list_unseen(database, team.owner, file_id) == []


def test_folder_key_does_not_hold_back_a_rewind(database, alice):
    folder_id = database.mkdir(alice, "app")
    database.put(alice, "plan", DRAFT, parent_id=folder_id)
    restore_point = database.run(now)
    database.put(alice, "plan", FINAL, parent_id=folder_id)
    add_folder_key(database, alice, folder_id)
    assert rewind(database, alice, "", restore_point) == {"reverted": ["/app/plan"]}


def test_member_does_not_get_the_version_that_a_rewind_replaces_while_moving_the_file_in(database, alice, bob):
    folder_id = database.mkdir(alice, "shared")
    share(database, alice, folder_id, bob)
    file_id = database.put(alice, "plan", FINAL, parent_id=folder_id)
    restore_point = database.run(now)
    move(database, alice, file_id, "")
    database.put(alice, "plan", DRAFT)
    rewind(database, alice, "", restore_point, reveals=True)
    assert visible_sizes(database, bob, file_id) == [FINAL]


def test_member_does_not_get_the_version_that_was_deleted_before_they_joined(database, alice, bob):
    folder_id = database.mkdir(alice, "shared")
    file_id = database.put(alice, "plan", FINAL, parent_id=folder_id)
    restore_point = database.run(now)
    database.put(alice, "plan", DRAFT, parent_id=folder_id)
    database.run(changes.trash, alice, file_id)
    share(database, alice, folder_id, bob)
    rewind(database, alice, "", restore_point, reveals=True)
    assert visible_sizes(database, bob, file_id) == [FINAL]


def test_name_in_a_deleted_folder_ended_when_that_was_deleted(database, alice):
    outer_id = database.mkdir(alice, "outer")
    inner_id = database.mkdir(alice, "inner", outer_id)
    file_id = database.put(alice, "rude", 1, parent_id=inner_id)
    restore_point = database.run(now)
    database.run(changes.trash, alice, inner_id)
    publish(database, alice, outer_id)
    database.run(trash.restore, alice, file_id, trash.RestoreTarget(outer_id, "polite", reveals=True), LIMITS)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    assert plan.steps == []
    for name in ("rude", "rude (2)"):
        step = RewindStep(file_id, place=(outer_id, name))
        assert database.run(rewinding.apply_steps, replace(plan, steps=[step]), [step], LIMITS).failed_id == file_id


def test_name_that_ended_with_a_move_into_a_link_stays_hidden(database, alice):
    public_id = add_public_folder(database, alice)
    file_id = database.put(alice, "rude", 1)
    restore_point = database.run(now)
    move(database, alice, file_id, public_id, "polite")
    job = database.read(rewinding.prepare_job, alice, public_id, restore_point)
    step = RewindStep(file_id, place=(public_id, "rude"))
    plan = replace(database.read(rewinding.plan, job), steps=[step])
    assert database.run(rewinding.apply_steps, plan, [step], LIMITS).failed_id == file_id


def test_version_that_is_reverted_in_a_deleted_folder_ended_at_the_deletion(database, alice, bob):
    outer_id = database.mkdir(alice, "outer")
    inner_id = database.mkdir(alice, "inner", outer_id)
    file_id = database.put(alice, "plan", FINAL, parent_id=inner_id)
    restore_point = database.run(now)
    database.put(alice, "plan", DRAFT, parent_id=inner_id)
    job = database.read(rewinding.prepare_job, alice, "", restore_point, RewindOptions(reveals=True))
    plan = database.read(rewinding.plan, job)
    database.run(changes.trash, alice, inner_id)
    share(database, alice, outer_id, bob)
    assert database.run(rewinding.apply_steps, plan, plan.steps, LIMITS).taken_count == 1
    database.run(trash.restore, alice, inner_id, trash.RestoreTarget(outer_id, reveals=True), LIMITS)
    assert visible_sizes(database, bob, file_id) == [FINAL]


def test_kept_draft_is_not_restored_into_a_link_that_its_file_arrived_in_later(database, alice):
    public_id = add_public_folder(database, alice)
    folder_id = database.mkdir(alice, "work")
    file_id = database.put(alice, "plan", DRAFT, parent_id=folder_id)
    database.put(add_backup_key(database, alice), "plan", FINAL, parent_id=folder_id)
    move(database, alice, folder_id, public_id)
    (item,) = list_kept(database, alice)
    assert database.run(kept_restores.restore, alice, item.entry_id, ANYWHERE, LIMITS) == "/plan"
    assert visible_sizes(database, alice, file_id) == [FINAL]


def test_draft_that_is_kept_after_its_file_arrived_in_a_link_is_not_restored_there(database, alice):
    public_id = add_public_folder(database, alice)
    move(database, alice, add_edited_file(database, alice), public_id, "final")
    ((draft_id,),) = database.rows("SELECT version_id FROM version WHERE number = 1")
    database.run(changes.delete_versions, alice.account_id, [draft_id], is_kept=True)
    (item,) = list_kept(database, alice)
    assert database.run(kept_restores.restore, alice, item.entry_id, ANYWHERE, LIMITS) == "/final"


def test_member_does_not_get_the_drafts_of_a_file_that_is_restored_into_their_share(database, alice, bob):
    folder_id = database.mkdir(alice, "shared")
    share(database, alice, folder_id, bob)
    file_id = add_edited_file(database, alice)
    database.run(changes.trash, alice, file_id)
    database.run(trash.restore, alice, file_id, trash.RestoreTarget(folder_id, reveals=True), LIMITS)
    assert visible_sizes(database, bob, file_id) == [FINAL]


def test_copy_of_a_version_is_not_dated_like_its_original(database, alice):
    file_id = add_edited_file(database, alice)
    database.run(versions.restore, alice, file_id, 1, None, KEEP)
    database.run(copying.copy, alice, file_id, copying.CopyTarget("", "copy"), LIMITS, KEEP)
    assert database.rows("SELECT replaced_at FROM version JOIN entry USING (version_id)") == [(0,), (0,)]


def test_displaced_folder_does_not_follow_its_parent_into_a_link_with_new_contents(database, alice):
    outer_id = add_public_folder(database, alice, "outer")
    inner_id = database.mkdir(alice, "inner", outer_id)
    for entry_id in (inner_id, outer_id):
        database.run(changes.trash, alice, entry_id)
    database.run(trash.restore, alice, inner_id, ANYWHERE, LIMITS)
    database.put(alice, "secret", 1, parent_id=inner_id)
    database.run(trash.restore, alice, outer_id, ANYWHERE, LIMITS)
    assert list(read_tree(database, outer_id)) == []


def test_version_replaced_while_the_clock_was_ahead_stays_hidden_from_later_members(database, alice, bob):
    file_id = add_edited_file(database, alice)
    database.sql(f"UPDATE version SET replaced_at = replaced_at + {DAY_US} WHERE number = 1")
    share(database, alice, file_id, bob)
    database.run(lambda: TimestampRepair(MaxDurations(*[DAY_US] * 9)).clamp_promised(now()))
    assert visible_sizes(database, bob, file_id) == [FINAL]


# What comes back


def test_draft_comes_back_when_the_same_step_takes_its_file_out_of_a_link(database, alice):
    public_id = add_public_folder(database, alice)
    file_id = database.put(alice, "plan", DRAFT)
    restore_point = database.run(now)
    database.put(alice, "plan", FINAL)
    move(database, alice, file_id, public_id)
    assert rewind(database, alice, "", restore_point) == {"moved": ["/plan"], "reverted": ["/plan"]}


def test_second_share_does_not_hide_the_versions_that_a_member_has_seen(database, alice, bob):
    folder_id = database.mkdir(alice, "shared")
    share(database, alice, folder_id, bob)
    file_id = add_edited_file(database, alice, folder_id)
    share(database, alice, file_id, bob)
    assert visible_sizes(database, bob, file_id) == [FINAL, DRAFT]


def test_item_moved_out_of_a_link_stays_out_but_is_repaired(database, alice):
    public_id = add_public_folder(database, alice)
    file_id = database.put(alice, "plan", FINAL, parent_id=public_id)
    restore_point = database.run(now)
    move(database, alice, file_id, "", "plan.locked")
    database.put(alice, "plan.locked", DAMAGED)
    listed = rewind(database, alice, "", restore_point)
    assert listed == {"moved": ["/plan"], "reverted": ["/plan"], "withheld": ["/public/plan"]}
    assert rewind(database, alice, "", restore_point, reveals=True) == {"moved": ["/public/plan"]}


@pytest.mark.parametrize("newcomer", ["member", "invitation link", "member's own share"])
def test_new_team_member_does_not_stop_a_rewind_or_restore(database, team, alice, bob, newcomer):
    folder_id = database.mkdir(alice, "Work", team.folder_id)
    file_id, *deleted_ids = (database.put(alice, name, FINAL, parent_id=folder_id) for name in ("plan", "a", "b"))
    restore_point = database.run(now)
    database.put(alice, "plan", DAMAGED, parent_id=folder_id)
    for entry_id in deleted_ids:
        database.run(changes.trash, alice, entry_id)
    team.set_role(bob.email, TeamRole.VIEWER)
    if newcomer == "invitation link":
        team.link(team.owner, team.folder_id, access="join_read")
    elif newcomer == "member's own share":
        share(database, team.owner, folder_id, bob)

    assert visible_sizes(database, bob, file_id) == [DAMAGED]
    assert list_unseen(database, team.owner, file_id) == []
    database.run(trash.restore, team.owner, deleted_ids[0], trash.RestoreTarget(None), LIMITS)
    listed = rewind(database, team.owner, team.folder_id, restore_point)
    assert listed == {"restored": ["/Design/Work/b"], "reverted": ["/Design/Work/plan"]}


@pytest.mark.parametrize("reader", ["link", "outside member", "team member in Managers only"])
def test_teams_other_readers_still_hold_back_a_rewind(database, team, alice, bob, reader):
    top_id = team.managers_folder_id if reader.endswith("Managers only") else team.folder_id
    folder_id = database.mkdir(alice, "Work", top_id)
    database.put(alice, "plan", DRAFT, parent_id=folder_id)
    restore_point = database.run(now)
    database.put(alice, "plan", FINAL, parent_id=folder_id)
    if reader.startswith("team member"):
        team.set_role(bob.email, TeamRole.VIEWER)
    if reader == "link":
        team.link(team.owner, folder_id)
    else:
        share(database, team.owner, folder_id, bob)
    assert list(rewind(database, team.owner, top_id, restore_point)) == ["withheld"]
    assert list(rewind(database, team.owner, top_id, restore_point, reveals=True)) == ["reverted"]


@pytest.mark.parametrize("reveals", [False, True])
def test_preview_lists_what_stays_in_managers_only(database, team, alice, reveals):
    folder_id = database.mkdir(alice, "Payroll", team.folder_id)
    database.put(alice, "may", 1, parent_id=folder_id)
    database.put(alice, "always there", 1, parent_id=team.managers_folder_id)
    restore_point = database.run(now)
    team.move(folder_id, team.managers_folder_id)
    database.put(alice, "may", 2, parent_id=folder_id)
    listed = rewind(database, team.owner, team.folder_id, restore_point, reveals=reveals)
    assert listed == {"confidential": ["/Design/Payroll"]}


# The upgrade


def upgrade(database, entered_at=None, versions_since_at=0):
    """Take the database back to before the two facts were stored, and migrate it again."""
    for statement in (
        "DROP TABLE arrival",
        "ALTER TABLE version DROP COLUMN replaced_at",
        "ALTER TABLE former_state DROP COLUMN deleted_at",
        "ALTER TABLE entry ADD COLUMN entered_at BIGINT NOT NULL DEFAULT 0",
        f"ALTER TABLE share ADD COLUMN versions_since_at BIGINT NOT NULL DEFAULT {versions_since_at}",
        *(f"UPDATE entry SET entered_at = {at} WHERE entry_id = '{each}'" for each, at in (entered_at or {}).items()),
    ):
        database.sql(statement)
    migration = importlib.import_module("cloudgrpc.gateway.meta.migrations.0050_arrivals")
    database.run(lambda: migration.up(None, DATABASE.obj))


def test_upgrade_keeps_hidden_what_was_hidden_from_members(new_database):
    database = new_database
    ada, bob = database.enroll(), database.enroll()
    folder_id = database.mkdir(ada, "shared")
    share(database, ada, folder_id, bob)
    own_id = database.put(ada, "own", DRAFT)
    share(database, ada, own_id, bob)
    database.put(ada, "own", FINAL)
    moved_id = add_edited_file(database, ada)
    move(database, ada, moved_id, folder_id)
    moved_at = database.run(now)
    database.put(ada, "plan", DAMAGED, parent_id=folder_id)
    database.sql("DELETE FROM former_state")
    upgrade(database, {moved_id: moved_at}, versions_since_at=moved_at)
    assert visible_sizes(database, bob, moved_id) == [DAMAGED, FINAL]
    assert visible_sizes(database, bob, own_id) == [FINAL]


@pytest.mark.parametrize("log", ["complete", "swept", "empty"])
def test_upgrade_finds_moves_into_links_or_assumes_the_worst(new_database, log):
    database = new_database
    ada = database.enroll()
    public_id = add_public_folder(database, ada)
    seen_id = add_edited_file(database, ada, public_id, "seen")
    folder_id = database.mkdir(ada, "work")
    moved_id = add_edited_file(database, ada, folder_id)
    move(database, ada, folder_id, public_id)
    move(database, ada, moved_id, public_id)
    swept_until = database.run(now)
    database.put(ada, "plan", DAMAGED, parent_id=public_id)
    if log != "complete":
        database.sql("DELETE FROM former_state" + (f" WHERE ended_at < {swept_until}" if log == "swept" else ""))
    upgrade(database)
    assert list_unseen(database, ada, moved_id) == ([FINAL, DRAFT] if log == "empty" else [DRAFT])
    assert list_unseen(database, ada, seen_id) == ([] if log == "complete" else [DRAFT])


def test_upgrade_dates_a_version_by_the_next_one_or_by_itself(new_database):
    database = new_database
    ada = database.enroll()
    for size in (1, 2, 3):
        file_id = database.put(ada, "plan", size)
    database.run(versions.delete, ada, file_id, 2)
    key = add_backup_key(database, ada)
    for size in (4, 5):
        database.put(key, "plan", size)
    database.sweep()
    created_at = dict(database.rows("SELECT number, created_at FROM version"))
    upgrade(database)
    replaced_at = dict(database.rows("SELECT number, replaced_at FROM version"))
    assert replaced_at == {1: created_at[1], 3: created_at[4], 4: created_at[5], 5: 0}
