"""Create teams, give people roles, and let managers act as the team."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc.common.network.rpc_rules import load_rules
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.every_rpc import METHODS
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.json_client import WebClient
from support.clients.team_client import call, call_as_admin, create_team, list_subjects, set_disabled


@pytest.fixture
def team(anna):
    return create_team(anna)


def tomorrow():
    return (datetime.now(UTC) + timedelta(days=1)).isoformat()


def test_new_team_has_no_storage_and_its_creator_manages_it(anna):
    team = create_team(anna, quota_bytes=0)
    assert team.role_of(anna) == "manager"
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded"):
        anna.upload("a.txt", b"a", folder=team.folder_id)


def test_fourth_team_needs_one_of_the_others_to_have_storage(anna):
    teams = [create_team(anna, quota_bytes=0) for _ in range(3)]
    with rejected("RESOURCE_EXHAUSTED", "too_many_teams"):
        create_team(anna)
    call_as_admin(anna.cluster, "SetQuota", user=teams[0].email, quota_bytes=1)
    create_team(anna)


def test_team_address_is_numbered_if_taken_and_survives_renaming(anna):
    name = f"Équipe {anna.user_id[:8]}"
    first, second = create_team(anna, name), create_team(anna, name)
    assert (first.short_name, second.short_name) == (f"equipe-{anna.user_id[:8]}", f"equipe-{anna.user_id[:8]}-2")
    call(first.owner, "ChangeName", full_name="Brand")
    newcomer = first.add(new_user(anna.cluster))
    (membership,) = call(newcomer, "ListTeams").teams
    assert (membership.name, membership.team, membership.share_name) == ("Brand", first.short_name, name)
    assert newcomer.resolve("", first.folder_id).folder.folder_name == "Brand"
    with rejected("INVALID_ARGUMENT"):
        call_as_admin(anna.cluster, "RenameUser", user=first.email, new_email="stolen@example.org")


@pytest.mark.parametrize("name", ["", "a/b", "Managers only", "two\nlines"])
def test_team_name_must_also_suit_its_folder(user, name):
    with rejected("INVALID_ARGUMENT"):
        call(user, "CreateTeam", name=name)


def test_team_files_use_team_quota_and_outlive_their_author(team, anna):
    ben = team.add(new_user(anna.cluster))
    file_id = ben.upload("plan.txt", b"plan", folder=team.folder_id).file_id
    call_as_admin(anna.cluster, "RemoveUser", user=ben.email, confirmation=ben.email, permanent=True)
    assert anna.download(file_id) == b"plan"
    assert (team.owner.storage().used_bytes, anna.storage().used_bytes) == (4, 0)
    for history in (anna.history(team.folder_id), team.owner.history()):
        assert ben.email in {entry.by_email for entry in history}
    carl = team.add(new_user(anna.cluster))
    assert ben.email not in {entry.by_email for entry in carl.history(team.folder_id)}


def test_only_managers_open_managers_only_or_act_as_team(team, anna):
    file_id = anna.upload("payroll.csv", b"pay", folder=team.managers_folder_id).file_id
    editor, stranger = team.add(new_user(anna.cluster)), new_user(anna.cluster)
    for person in (editor, stranger):
        with rejected("NOT_FOUND"):
            person.download(file_id)
        with rejected("PERMISSION_DENIED", "not_team_manager"):
            team.acted_by(person).shares()
    team.owner.share(team.folder_id, editor.email, "manage")
    assert editor.download(file_id) == b"pay"
    assert {share.is_manager for share in team.acted_by(editor).shares(team.folder_id)} == {True}
    team.owner.share(team.folder_id, editor.email, "write")
    assert team.role_of(editor) == "editor"
    with rejected("NOT_FOUND"):
        editor.download(file_id)


def test_access_key_cannot_act_as_team(team, anna):
    with rejected("PERMISSION_DENIED", "session_needed"):
        call(team.acted_by(replace(anna, token=anna.add_key().key)), "ListTrash")


def test_rpc_that_is_not_for_teams_never_runs_for_the_manager(user):
    team = create_team(user)
    for name, method in METHODS.items():
        is_unary = not (method.client_streaming or method.server_streaming)
        if is_unary and "session_token" in method.input_type.fields_by_name and not load_rules()[name].for_teams:
            with rejected("PERMISSION_DENIED", "not_for_teams"):
                call(team.owner, method.name)
    with rejected("PERMISSION_DENIED", "not_for_teams"):
        team.owner.upload("a.txt", b"a", folder=team.folder_id)
    with rejected("PERMISSION_DENIED", "not_for_teams"):
        team.owner.download(user.upload("a.txt", b"a", folder=team.folder_id).file_id)


def test_json_route_with_team_empties_only_the_team_trash(user):
    team = create_team(user)
    for folder_id in ("", team.folder_id):
        user.delete(user.upload("a.txt", b"a", folder=folder_id).file_id)
    browser = WebClient(user.cluster)
    browser.sign_in(user.email)
    assert browser.call(f"teams/{team.short_name}/HistoryService/EmptyTrash")["entries"] == 1
    assert [entry.path for entry in call(user, "ListTrash").entries] == ["/a.txt"]
    assert browser.error(f"teams/{team.short_name}/AuthService/Logout")[0] == 403
    assert browser.call("AuthService/WhoAmI")["email"] == user.email
    assert [entry.by_email for entry in team.owner.history()[:1]] == [user.email]


def test_no_one_becomes_a_manager_by_accident(team, anna):
    ben = new_user(anna.cluster)
    team.owner.share(team.folder_id, ben.email, "write")
    with rejected("FAILED_PRECONDITION", "not_team_member"):
        team.owner.share(team.folder_id, ben.email, "manage")
    ben.answer(team.email)
    with rejected("INVALID_ARGUMENT"):
        team.owner.share(team.folder_id, ben.email, "manage", tomorrow())
    for attempt in (
        lambda: team.owner.share(team.managers_folder_id, ben.email, "write"),
        lambda: team.owner.share_with_list(team.managers_folder_id, ben.email, permission="write"),
        lambda: team.owner.link(team.managers_folder_id, access="join_write"),
        lambda: anna.link(team.managers_folder_id),
    ):
        with rejected("PERMISSION_DENIED", "managers_folder_private"):
            attempt()


def test_demoted_manager_loses_shares_inside_managers_only_but_an_editor_keeps_them(team, anna):
    ben, carl = team.add(new_user(anna.cluster), "manager"), team.add(new_user(anna.cluster))
    folder_id = anna.mkdir("HR", team.managers_folder_id)
    for person in (ben, carl):
        team.owner.share(folder_id, person.email, "write")
        team.owner.share(team.folder_id, person.email, "read")
    assert [share.shared_with_email for share in team.owner.shares(folder_id)] == [carl.email]


def test_last_manager_cannot_go_without_a_successor(team, anna):
    shares = {share.file_id: share.share_token for share in anna.shared_with_me()}
    attempts = [
        lambda: anna.unshare(shares[team.folder_id]),
        lambda: anna.unshare(shares[team.managers_folder_id]),
        lambda: anna.answer(team.email, "block"),
        lambda: team.owner.unshare(shares[team.folder_id]),
        lambda: team.owner.unshare(email=anna.email, scope="everything"),
        lambda: team.owner.share(team.folder_id, anna.email, "write"),
        lambda: call(anna, "CloseAccount", verification_token=anna.cluster.verify_email(anna.email)),
    ]
    successor = team.add(new_user(anna.cluster), "manager")
    set_disabled(successor)
    for attempt in attempts:
        with rejected("FAILED_PRECONDITION", "last_team_manager"):
            attempt()
    team.add(new_user(anna.cluster), "manager")
    team.owner.unshare(shares[team.folder_id])
    assert anna.shared_with_me() == []


@pytest.mark.parametrize("way", ["removed", "leaves", "removed by admin"])
def test_leaver_loses_every_share_from_the_team(team, anna, way):
    ben = team.add(new_user(anna.cluster), "manager")
    team.owner.share(anna.mkdir("Payroll", team.managers_folder_id), ben.email)
    invitation = team.owner.link(team.folder_id, access="join_write")
    if way == "removed":
        team.owner.unshare(file_id=team.folder_id, email=ben.email)
    elif way == "leaves":
        ben.unshare(call(ben, "ListTeams").teams[0].share_token)
    else:
        team.set_role_as_admin(ben.email, "none")
    assert ben.shared_with_me() == []
    if way != "leaves":
        with rejected("NOT_FOUND", "removed_from_folder"):
            ben.join(invitation.url)


def test_team_folders_cannot_be_moved_deleted_or_rewound_away(anna):
    before = datetime.now(UTC).isoformat()
    team = create_team(anna)
    anna.upload("a.txt", b"a", folder=team.folder_id)
    call(team.owner, "ChangeName", full_name="Renamed")
    for folder_id in (team.folder_id, team.managers_folder_id):
        for person in (anna, team.owner):
            with rejected("PERMISSION_DENIED", "team_folder_fixed"):
                person.delete(folder_id)
        with rejected("PERMISSION_DENIED", "team_folder_fixed"):
            team.owner.delete(folder_id, permanent=True)
    for folder_id in (team.folder_id, team.managers_folder_id):
        result = call(team.owner, "Rewind", moment=before, folder_id=folder_id)
        assert (result.is_finished, result.left) == (True, 0)
    assert sorted(folder.folder_name for folder in team.owner.ls().folders) == ["Managers only", "Renamed"]
    assert anna.names(team.folder_id) == []


def test_rewinding_team_folder_leaves_what_was_moved_to_managers_only(team, anna):
    folder_id = anna.mkdir("Oops", team.folder_id)
    file_id = anna.upload("pay.txt", b"old", folder=folder_id).file_id
    anna.upload("plan.txt", b"good", folder=team.folder_id)
    before = datetime.now(UTC).isoformat()
    anna.move(folder_id, team.managers_folder_id)
    anna.upload("pay.txt", b"new", folder=folder_id)
    plan_id = anna.upload("plan.txt", b"encrypted", folder=team.folder_id).file_id
    call(team.owner, "Rewind", moment=before, folder_id=team.folder_id)
    assert (anna.download(plan_id), anna.download(file_id)) == (b"good", b"new")
    assert list(anna.ls(team.folder_id).folders) == []


def test_restore_without_its_folder_goes_to_managers_only(team, anna):
    folder_id = anna.mkdir("Gone", team.folder_id)
    file_ids = [anna.upload(name, b"a", folder=folder_id).file_id for name in ("a.txt", "b.txt")]
    for entry_id in (*file_ids, folder_id):
        anna.delete(entry_id)
    team.add(new_user(anna.cluster), "manager")
    assert call(team.owner, "RestoreFile", file_id=file_ids[0], make_room=True).path == "/Managers only/a.txt"
    assert call(team.owner, "RestoreFile", file_id=file_ids[1], target_folder_id="").path == "/Managers only/b.txt"


def test_restore_after_a_member_joined_needs_no_confirmation(team, anna):
    file_id = anna.upload("a.txt", b"a", folder=team.folder_id).file_id
    anna.delete(file_id)
    newcomer = team.add(new_user(anna.cluster))
    assert newcomer.email in {grant.email for grant in team.owner.preview_access("restore", file_id).gained.grants}
    call(team.owner, "RestoreFile", file_id=file_id, make_room=True)
    assert newcomer.names(team.folder_id) == ["a.txt"]


def test_no_one_signs_in_to_a_team_or_shares_with_one(user):
    team, cluster = create_team(user), user.cluster
    for attempt in (
        lambda: cluster.auth.SendOTP(pb.SendOTPRequest(email=team.email)),
        lambda: call_as_admin(cluster, "MakeSignInLink", email=team.email),
        lambda: call_as_admin(cluster, "CreateUser", email="new@team.invalid", full_name="New"),
        lambda: user.share(user.mkdir("Mine"), team.email),
    ):
        with rejected("INVALID_ARGUMENT"):
            attempt()
    with rejected("PERMISSION_DENIED", "not_for_teams"):
        call_as_admin(cluster, "AddUserKey", user=team.email, options={"name": "spy", "folder": "Managers only"})


def test_invitation_names_the_managers_because_anyone_can_choose_a_teams_name(team, anna):
    ben = new_user(anna.cluster)
    team.owner.share(team.folder_id, ben.email, "write")
    assert [list(share.manager_emails) for share in ben.shared_with_me()] == [[anna.email]]


def test_blocked_person_cannot_invite_through_a_team(team, anna):
    ben = new_user(anna.cluster)
    ben.answer(anna.email, "block")
    team.owner.share_with_list(team.folder_id, ben.email, notify=True)
    assert (ben.shared_with_me(), team.role_of(ben), list_subjects(ben)) == ([], None, [])


def test_member_whom_admin_adds_needs_no_accept_unless_they_blocked_the_team(team, anna):
    ben, carl = new_user(anna.cluster), new_user(anna.cluster)
    team.set_role_as_admin(ben.email, "editor")
    assert [share.is_waiting for share in ben.shared_with_me()] == [False]
    carl.answer(team.email, "block")
    with rejected("FAILED_PRECONDITION", "team_blocked"):
        team.set_role_as_admin(carl.email, "editor")


def test_service_account_needs_no_accept(anna):
    email = f"robot-{anna.email}"
    call_as_admin(anna.cluster, "CreateUser", email=email, full_name="Robot")
    anna.share(anna.mkdir("Before"), email)
    assert anna.audience(anna.resolve("/Before").folder.folder_id).audience.grants[0].kind == "invited"
    robot = replace(anna, token=call_as_admin(anna.cluster, "AddUserKey", user=email, options={"name": "job"}).key)
    team = create_team(anna)
    team.owner.share(team.folder_id, email)
    assert [share.is_waiting for share in robot.shared_with_me()] == [False, False]


def test_team_without_manager_keeps_working_until_admin_appoints_one(team, anna):
    def count_warned_teams():
        return sum(not each.manager_emails for each in call_as_admin(anna.cluster, "ListAllTeams").teams)

    ben, carl = team.add(new_user(anna.cluster)), team.add(new_user(anna.cluster), "viewer")
    before = count_warned_teams()
    set_disabled(anna)
    ben.upload("a.txt", b"a", folder=team.folder_id)
    assert count_warned_teams() == before + 1
    assert "Teams with no manager" in str(call_as_admin(anna.cluster, "GetSystemStatus"))
    team.set_role_as_admin(ben.email, "manager")
    assert len(team.acted_by(ben).shares(team.folder_id)) == 3
    assert list_subjects(carl) == ["An admin appointed a manager for your team"]
    details = call_as_admin(anna.cluster, "GetUserDetails", user_id=anna.email)
    assert ([each.role for each in details.teams], details.received_share_count) == (["manager"], 2)


def test_closed_team_is_unavailable_until_a_manager_reopens_it(team, anna):
    ben = team.add(new_user(anna.cluster))
    call(team.owner, "CloseAccount", verification_token=anna.cluster.verify_email(anna.email))
    assert (team.role_of(ben), team.role_of(anna)) == (None, "manager")
    with rejected("NOT_FOUND"):
        ben.ls(team.folder_id)
    with rejected("FAILED_PRECONDITION", "team_unavailable"):
        team.owner.shares()
    (notice,) = call(anna, "ListNotices").notices
    assert (notice.kind, notice.path) == ("team_closed", f"/teams/{team.short_name}")
    call(team.owner, "ReopenAccount")
    assert ben.names(team.folder_id) == []


def test_webdav_lists_team_under_its_short_name(user):
    team = create_team(user, f"Sales {user.user_id[:8]}")
    dav = DavClient(team.add(new_user(user.cluster)))
    dav("PUT", f"/shared/{team.short_name}/Sales {user.user_id[:8]}/a.txt", 201, b"a")
    assert user.names(team.folder_id) == ["a.txt"]


def test_short_name_means_the_team_in_admin_commands_so_no_username_can_take_it(team, anna):
    call_as_admin(anna.cluster, "SetQuota", user=team.short_name.upper(), quota_bytes=123)
    assert team.owner.quota() == 123
    with rejected("ALREADY_EXISTS", "email_taken"):
        call_as_admin(anna.cluster, "CreateUser", email=f"{team.short_name}@no-mail.invalid", full_name="A child")


def test_admin_cannot_offer_a_disabled_teams_folder_to_a_member(team, anna):
    ben = team.add(new_user(anna.cluster))
    call_as_admin(anna.cluster, "SetUserDisabled", user=team.short_name, disabled=True)
    with rejected("INVALID_ARGUMENT"):
        call_as_admin(
            anna.cluster, "OfferUserFolder", user=team.short_name, folder=team.folder_id, recipient_email=ben.email
        )
