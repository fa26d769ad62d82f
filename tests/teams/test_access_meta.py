"""No one keeps or gains access to a team's files through a link, a demotion, a rewind or a move to the team."""

import pytest

from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import UserUnknown
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, rewinding, trash, tree
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.teams import folders
from support.metadata.design_team import DesignTeam
from support.metadata.meta_database import LIMITS
from support.metadata.office import Office

pytestmark = pytest.mark.quick


@pytest.fixture
def team(database, alice):
    return DesignTeam(database, alice)


def test_link_to_deleted_folder_is_trashed_and_does_not_blame_its_creator(database, team, bob):
    team.set_role(bob.email, TeamRole.EDITOR)
    folder_id = database.mkdir(bob, "Clients", team.folder_id)
    team.link(bob, folder_id)
    database.run(changes.trash, bob, folder_id)
    assert [(link.state, link.is_creator_gone) for link in team.list_links()] == [("trashed", False)]
    team.set_role(bob.email, None)
    assert [(link.state, link.is_creator_gone) for link in team.list_links()] == [("trashed", False)]
    team.restore(folder_id)
    assert [(link.state, link.is_creator_gone) for link in team.list_links()] == [("suspended", True)]


def test_leavers_file_link_is_suspended_once_the_file_changes(database, team, alice, bob):
    team.set_role(bob.email, TeamRole.EDITOR)
    team.link(bob, database.put(bob, "quote", 1, parent_id=team.folder_id))
    team.set_role(bob.email, None)
    assert [link.state for link in team.list_links()] == ["active"]
    database.put(alice, "quote", 2, parent_id=team.folder_id)
    assert [link.state for link in team.list_links()] == ["suspended"]


def test_emptied_team_folder_is_not_replaceable_while_its_files_can_be_restored(database, team, alice):
    folder = database.read(tree.resolve_folder, team.owner, team.folder_id)
    assert database.read(folders.is_replaceable, folder)
    database.run(changes.trash, alice, database.put(alice, "plan", 1, parent_id=team.folder_id))
    assert not database.read(folders.is_replaceable, folder)


@pytest.mark.parametrize("way", ["new role", "unshared", "left"])
def test_former_manager_keeps_no_share_inside_managers_only_or_the_trash(database, team, bob, way):
    team.set_role(bob.email, TeamRole.MANAGER)
    places = {"HR": team.managers_folder_id, "Old HR": team.managers_folder_id, "Clients": team.folder_id}
    folder_ids = {name: database.mkdir(bob, name, parent_id) for name, parent_id in places.items()}
    for folder_id in folder_ids.values():
        database.run(sharing.share, team.owner, folder_id, bob.email, sharing.Terms("write", None))
    database.run(changes.trash, bob, folder_ids["Old HR"])
    if way == "new role":
        team.set_role(bob.email, TeamRole.EDITOR)
    elif way == "unshared":
        database.run(sharing.unshare_with, team.owner, team.managers_folder_id, bob.email)
    else:
        ((share_id,),) = database.rows(
            f"SELECT share_id FROM share WHERE entry_id = '{team.managers_folder_id}' AND email = '{bob.email}'"
        )
        database.run(sharing.unshare, bob, share_id)
    assert team.list_shared_names(bob) == ["Clients", "Design"]


@pytest.mark.parametrize("deleted", ["folder", "file", "file, and folder for good"])
def test_rewinding_team_folder_does_not_restore_what_was_deleted_in_managers_only(database, team, alice, deleted):
    folder_id = database.mkdir(alice, "Payroll", team.folder_id)
    file_id = database.put(alice, "pay", 1, parent_id=folder_id)
    plan_id = database.put(alice, "plan", 1, parent_id=team.folder_id)
    before = database.run(now)
    team.move(folder_id, team.managers_folder_id)
    for entry_id in (plan_id, folder_id if deleted == "folder" else file_id):
        database.run(changes.trash, alice, entry_id)
    if deleted.endswith("for good"):
        database.run(changes.purge, team.owner, folder_id)
    team.rewind(before)
    assert [path for path in team.list_paths() if path != "/Managers only/Payroll"] == ["/Design/plan"]


def test_undoing_a_rewind_takes_nothing_out_of_managers_only(database, team, alice):
    payroll_id = database.mkdir(alice, "Payroll", team.folder_id)
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    before = database.run(now)
    team.move(news_id, team.folder_id)
    team.rewind(before)
    assert team.list_paths() == ["/Design/Payroll", "/Managers only/News"]
    team.move(payroll_id, team.managers_folder_id)
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/Payroll"]


def test_moving_leavers_trash_does_not_bring_back_its_shares_and_links(database, team):
    office = Office(database)
    deleted_id = database.mkdir(office.owner, "Sent by mistake")
    outsider = office.add_member(database.mkdir(office.owner, "Salaries", deleted_id))
    office.link(deleted_id, access="drop")
    kept_id = office.link(office.clients, access="drop")
    database.run(changes.trash, office.owner, deleted_id)
    preview = team.move_account(office)
    assert f"/Managers only/{office.owner.email}/Deleted files/Sent by mistake/Salaries" in team.list_paths()
    assert (team.list_shared_names(outsider), team.list_shared_names(office.viewer)) == ([], ["Clients"])
    assert [link.link_id for link in team.list_links()] == [kept_id]
    assert (preview.recipient_emails, preview.link_count) == (sorted([office.editor.email, office.viewer.email]), 1)


def test_moving_leavers_trash_skips_folders_that_they_gave_away(database, team):
    office = Office(database)
    office.transfer()
    preview = team.move_account(office)
    assert (preview.trash_count, preview.size_bytes) == (0, 0)
    assert not [path for path in team.list_paths() if "Clients" in path]


def test_moving_leavers_trash_includes_an_original_that_was_restored_and_deleted_again(database, team):
    office = Office(database)
    office.transfer()
    database.run(trash.restore, office.owner, office.clients, trash.RestoreTarget(None), LIMITS)
    database.put(office.owner, "later.txt", 1, parent_id=office.clients)
    database.run(changes.trash, office.owner, office.clients)
    team.move_account(office)
    assert f"/Managers only/{office.owner.email}/Deleted files/Clients/later.txt" in team.list_paths()


def test_admin_cannot_appoint_a_manager_who_has_no_account(team):
    team.set_role("typo@example.org", TeamRole.EDITOR)
    with pytest.raises(UserUnknown):
        team.set_role("typo@example.org", TeamRole.MANAGER)


def test_rewinding_managers_only_keeps_in_it_what_was_moved_there_since(database, team, alice):
    payroll_id = database.mkdir(alice, "Payroll", team.folder_id)
    database.put(alice, "may", 1, parent_id=payroll_id)
    bonus_id = database.put(alice, "bonus", 1, parent_id=team.folder_id)
    plan_id = database.put(alice, "plan", 1, parent_id=team.managers_folder_id)
    before = database.run(now)
    team.move(payroll_id, database.mkdir(alice, "HR", team.managers_folder_id))
    database.put(alice, "june", 1, parent_id=payroll_id)
    team.move(bonus_id, team.managers_folder_id)
    for entry_id in (bonus_id, plan_id):
        database.run(changes.trash, alice, entry_id)
    paths = team.list_paths()
    folder_id = team.managers_folder_id
    team.rewind(before, folder_id)
    # The bonus wasn't in Managers only at the restore point, so this rewind doesn't cover it.
    expected = ["HR", "HR/Payroll", "HR/Payroll/may", "plan"]
    assert team.list_paths() == [f"/Managers only/{path}" for path in expected]
    team.rewind(None, folder_id)
    assert team.list_paths() == paths


def test_folder_moved_to_managers_only_can_itself_be_rewound(database, team, alice):
    payroll_id = database.mkdir(alice, "Payroll", team.folder_id)
    file_id = database.put(alice, "may", 1, parent_id=payroll_id)
    before = database.run(now)
    team.move(payroll_id, team.managers_folder_id)
    database.run(changes.trash, alice, file_id)
    team.rewind(before, payroll_id)
    assert team.list_paths() == ["/Managers only/Payroll", "/Managers only/Payroll/may"]


def test_undo_restores_the_contents_of_a_folder_that_stays_in_managers_only(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    database.put(alice, "old", 1, parent_id=news_id)
    before = database.run(now)
    team.move(news_id, team.folder_id)
    database.put(alice, "new", 1, parent_id=news_id)
    team.rewind(before, team.managers_folder_id)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/old"]
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/new", "/Managers only/News/old"]


def test_rewind_does_not_follow_a_files_former_folder_out_of_managers_only(database, team, alice):
    former_id, present_id = (database.mkdir(alice, name, team.managers_folder_id) for name in "AB")
    file_id = database.put(alice, "pay", 1, parent_id=former_id)
    before = database.run(now)
    team.move(former_id, team.folder_id)
    team.move(file_id, present_id)
    team.rewind(before, present_id)
    assert team.list_paths() == ["/Design/A", "/Managers only/B", "/Managers only/B/pay"]


def test_undo_leaves_a_rewound_file_whose_folder_is_now_in_managers_only(database, team, alice):
    payroll_id = database.mkdir(alice, "Payroll", team.folder_id)
    file_id = database.put(alice, "may", 1, parent_id=payroll_id)
    before = database.run(now)
    team.move(file_id, team.folder_id)
    team.rewind(before)
    team.move(payroll_id, team.managers_folder_id)
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/Payroll", "/Managers only/Payroll/may"]


def test_undo_keeps_a_folder_in_managers_only_once_a_manager_has_moved_a_file_into_it(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    bonus_id = database.put(alice, "bonus", 1, parent_id=team.folder_id)
    before = database.run(now)
    team.move(news_id, team.folder_id)
    team.rewind(before, team.managers_folder_id)
    team.move(bonus_id, news_id)
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/bonus"]


def test_rewinding_a_published_folder_does_not_restore_what_only_managers_saw(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    pay_id, offer_id, logo_id = (database.put(alice, name, 1, parent_id=news_id) for name in ("pay", "offer", "logo"))
    before = database.run(now)
    database.run(changes.trash, alice, pay_id)
    database.put(alice, "offer", 2, parent_id=news_id)
    team.move(news_id, team.folder_id)
    database.run(changes.trash, alice, logo_id)
    preview, _, _ = database.read(rewinding.preview, team.plan_rewind(before, news_id).job)
    team.rewind(before, news_id)
    assert team.list_paths() == ["/Design/News", "/Design/News/logo", "/Design/News/offer"]
    assert team.get_size(offer_id) == 2
    assert {change.entry_id for change in preview if change.action == "confidential"} == {pay_id, offer_id}


@pytest.mark.parametrize("is_trashed_first", [True, False])
def test_rewind_does_not_revert_a_published_file_whose_former_folder_is_gone(database, team, alice, is_trashed_first):
    drafts_id = database.mkdir(alice, "Drafts", team.managers_folder_id)
    offer_id = database.put(alice, "offer", 1, parent_id=drafts_id)
    before = database.run(now)
    database.put(alice, "offer", 2, parent_id=drafts_id)
    team.move(offer_id, team.folder_id)
    if is_trashed_first:
        database.run(changes.trash, alice, drafts_id)
    database.run(changes.purge, team.owner, drafts_id)
    team.rewind(before)
    assert (team.list_paths(), team.get_size(offer_id)) == (["/Design/offer"], 2)


def test_undo_keeps_a_folder_in_managers_only_once_a_manager_has_uploaded_a_photo_to_it(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    before = database.run(now)
    team.move(news_id, team.folder_id)
    team.rewind(before, team.managers_folder_id)
    database.put(alice, "passport.jpg", 1, parent_id=news_id)
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/passport.jpg"]


def test_rewinding_managers_only_repairs_a_file_that_was_moved_there_since(database, team, alice):
    pay_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    before = database.run(now)
    team.move(pay_id, team.managers_folder_id)
    database.put(alice, "pay", 2, parent_id=team.managers_folder_id)
    team.rewind(before, team.managers_folder_id, reveals=False)
    assert (team.list_paths(), team.get_size(pay_id)) == (["/Managers only/pay"], 1)


def test_resumed_undo_does_not_publish_a_file_that_it_reverted_in_managers_only(database, team, alice):
    pay_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    before = database.run(now)
    database.mkdir(alice, "New", team.folder_id)
    team.rewind(before, team.managers_folder_id)
    team.move(pay_id, team.managers_folder_id)
    database.put(alice, "pay", 2, parent_id=team.managers_folder_id)
    plan = team.plan_rewind(None)
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    assert (team.get_size(pay_id), database.read(rewinding.plan, plan.job).steps) == (1, [])


def test_rewind_restores_a_file_to_the_team_folder_if_its_folder_is_gone(database, team, alice):
    old_id = database.mkdir(alice, "Old", team.folder_id)
    file_id = database.put(alice, "plan", 1, parent_id=old_id)
    before = database.run(now)
    team.move(file_id, team.folder_id)
    database.run(changes.trash, alice, file_id)
    database.run(changes.purge, team.owner, old_id)
    team.rewind(before, reveals=False)
    assert team.list_paths() == ["/Design/plan"]


def test_rewind_of_the_whole_team_from_before_an_upgrade_can_be_undone(database, team, alice):
    before = database.run(now)
    database.mkdir(alice, "New", team.folder_id)
    team.rewind(before)
    database.sql(f"UPDATE rewind SET folder_id = '{team.owner.root_id}'")
    team.rewind(None)
    assert team.list_paths() == ["/Design/New"]


def test_folder_goes_back_to_managers_only_after_the_contents_that_stay_behind(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    logo_id = database.put(alice, "logo", 1, parent_id=database.mkdir(alice, "Art", team.folder_id))
    before = database.run(now)
    team.move(news_id, team.folder_id)
    team.move(logo_id, news_id)
    plan = team.plan_rewind(before)
    database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS)
    assert "/Design/Art/logo" in team.list_paths()
    team.rewind(before)
    assert team.list_paths() == ["/Design/Art", "/Design/Art/logo", "/Managers only/News"]


def test_running_rewind_leaves_the_files_of_a_folder_that_is_moved_to_managers_only(database, team, alice):
    payroll_id = database.mkdir(alice, "Payroll", team.folder_id)
    file_id = database.put(alice, "may", 1, parent_id=team.folder_id)
    before = database.run(now)
    team.move(file_id, payroll_id)
    plan = team.plan_rewind(before)
    team.move(payroll_id, team.managers_folder_id)
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    plan = database.read(rewinding.plan, plan.job)
    assert not database.run(rewinding.apply_steps, plan, plan.steps, LIMITS).needs_new_plan
    assert team.list_paths() == ["/Managers only/Payroll", "/Managers only/Payroll/may"]


def test_rewind_finishes_if_a_folder_entered_managers_only_while_the_clock_was_ahead(database, team, alice):
    team.move(database.mkdir(alice, "Payroll", team.folder_id), team.managers_folder_id)
    database.sql(f"UPDATE former_state SET ended_at = ended_at + {DAY_US}")
    file_id = database.put(alice, "plan", 1, parent_id=team.folder_id)
    before = database.run(now)
    database.put(alice, "plan", 2, parent_id=team.folder_id)
    team.rewind(before)
    assert team.get_size(file_id) == 1


def test_rewind_does_not_publish_a_folder_with_a_photo_that_was_added_in_managers_only(database, team, alice):
    trip_id = database.mkdir(alice, "Trip", team.folder_id)
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    before = database.run(now)
    team.move(trip_id, news_id)
    database.put(alice, "passport.jpg", 1, parent_id=trip_id)
    database.run(changes.trash, alice, trip_id)
    team.move(news_id, team.folder_id)
    team.rewind(before)
    assert team.list_paths() == [f"/Managers only/News{path}" for path in ("", "/Trip", "/Trip/passport.jpg")]


def test_undo_does_not_publish_a_file_that_the_rewind_put_in_a_folder_in_managers_only(database, team, alice):
    news_id, drafts_id = (database.mkdir(alice, name, team.managers_folder_id) for name in ("News", "Drafts"))
    pay_id = database.put(alice, "pay", 1, parent_id=news_id)
    before = database.run(now)
    team.move(pay_id, drafts_id)
    team.move(news_id, team.folder_id)
    team.rewind(before, team.managers_folder_id)
    database.run(changes.trash, alice, drafts_id)
    database.run(changes.purge, team.owner, drafts_id)
    team.rewind(None)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/pay"]


def test_undo_removes_restored_drafts_from_a_folder_that_stays_in_managers_only(database, team, alice):
    news_id = database.mkdir(alice, "News", team.managers_folder_id)
    pay_id, offer_id = (database.put(alice, name, 1, parent_id=news_id) for name in ("pay", "offer"))
    before = database.run(now)
    database.run(changes.trash, alice, pay_id)
    database.put(alice, "offer", 2, parent_id=news_id)
    team.move(news_id, team.folder_id)
    team.rewind(before, team.managers_folder_id)
    assert team.list_paths() == ["/Managers only/News", "/Managers only/News/offer", "/Managers only/News/pay"]
    team.rewind(None)
    assert (team.list_paths(), team.get_size(offer_id)) == (["/Managers only/News", "/Managers only/News/offer"], 2)
