"""A team's links and access keys, what happens when their creator leaves, and keys that can create links."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.team_client import call, call_as_admin, create_team, is_link_open, set_disabled


@pytest.fixture
def team(anna):
    return create_team(anna)


@pytest.fixture
def folder_id(team, anna):
    return anna.mkdir("Clients", team.folder_id)


def tomorrow():
    return (datetime.now(UTC) + timedelta(days=1)).isoformat()


def with_key(user, **options):
    return replace(user, token=user.add_key(**options).key)


def list_links(user, entry_id=""):
    return call(user, "ListLinks", file_id=entry_id).links


def test_editor_manages_only_their_own_links(team, anna, folder_id):
    ben, carl = team.add(new_user(anna.cluster)), team.add(new_user(anna.cluster))
    invitation = team.owner.link(folder_id, access="join_write")
    link = ben.link(folder_id)
    assert is_link_open(link)
    assert (link.creator_email, link.path.startswith(f"shared:{team.short_name}/")) == (ben.email, True)
    assert [each.link_id for each in list_links(ben, folder_id)] == [link.link_id]
    assert len(list_links(team.owner, folder_id)) == 2
    for person, link_id in ((carl, link.link_id), (ben, invitation.link_id)):
        for attempt in (person.end_link, person.change_link):
            with rejected("NOT_FOUND"):
                attempt(link_id)
    assert [grant.kind for grant in ben.audience(folder_id).audience.grants] == ["owner"]
    ben.end_link(link.link_id)
    assert not is_link_open(link)
    assert team.owner.history()[0].by_email == ben.email


def test_only_editors_added_by_name_create_team_links(team, anna, folder_id):
    viewer, joiner = team.add(new_user(anna.cluster), "viewer"), new_user(anna.cluster)
    joiner.join(team.owner.link(team.folder_id, access="join_write").url)
    editor = team.add(new_user(anna.cluster))
    personal_id = anna.mkdir("Personal")
    anna.share(personal_id, editor.email, "write")
    for attempt in (
        lambda: viewer.link(folder_id),
        lambda: joiner.link(folder_id),
        lambda: editor.link(folder_id, access="join_read"),
        lambda: editor.link(personal_id),
    ):
        with rejected("PERMISSION_DENIED", "owner_only"):
            attempt()


def test_editor_cannot_manage_link_after_losing_write_access(team, anna, folder_id):
    ben = team.add(new_user(anna.cluster))
    demoted, moved = ben.link(team.folder_id), ben.link(folder_id)
    anna.move(folder_id, team.managers_folder_id)
    assert [link.link_id for link in list_links(ben)] == [demoted.link_id]
    team.owner.share(team.folder_id, ben.email, "read")
    for link in (demoted, moved):
        with rejected("NOT_FOUND"):
            ben.change_link(link.link_id, label="still mine")


@pytest.mark.parametrize("way", ["removed", "disabled"])
def test_leavers_folder_links_are_suspended_until_a_manager_turns_them_back_on(team, anna, folder_id, way):
    ben = team.add(new_user(anna.cluster))
    folder_link, kept = ben.link(folder_id), ben.link(folder_id)
    file_link = ben.link(ben.upload("quote.txt", b"quote", folder=folder_id).file_id)
    request = ben.link(folder_id, access="drop")
    if way == "removed":
        team.owner.unshare(file_id=team.folder_id, email=ben.email)
        team.owner.share(team.folder_id, ben.email, "write")
    else:
        set_disabled(ben)
    assert [is_link_open(link) for link in (folder_link, kept, file_link, request)] == [False, False, True, True]
    assert team.owner.change_link(kept.link_id).creator_email == ben.email
    assert (is_link_open(kept), is_link_open(folder_link)) == (True, False)


def test_leavers_file_link_never_shows_a_later_version_or_managers_only(team, anna, folder_id):
    ben = team.add(new_user(anna.cluster), "manager")
    places = {"quote": folder_id, "plan": folder_id, "pay": team.managers_folder_id}
    links = [ben.link(ben.upload(name, b"old", folder=place).file_id) for name, place in places.items()]
    assert [link.ends_with_creator for link in links] == [False, False, True]
    team.owner.unshare(file_id=team.folder_id, email=ben.email)
    anna.upload("plan", b"new", folder=folder_id)
    assert list(map(is_link_open, links)) == [True, False, False]
    team.owner.change_link(links[1].link_id)
    assert is_link_open(links[1])


def test_new_viewers_links_only_work_if_they_are_read_only(team, anna, folder_id):
    ben = team.add(new_user(anna.cluster))
    links = [ben.link(folder_id, access=access) for access in ("read", "upload")]
    team.owner.share(team.folder_id, ben.email, "read")
    assert list(map(is_link_open, links)) == [True, False]


def test_former_managers_invitation_link_admits_no_one_but_its_members_stay(team, anna, folder_id):
    ben, early, late = team.add(new_user(anna.cluster), "manager"), new_user(anna.cluster), new_user(anna.cluster)
    invitation = team.acted_by(ben).link(team.folder_id, access="join_write")
    file_id = anna.upload("plan", b"plan", folder=folder_id).file_id
    early.join(invitation.url)
    team.owner.share(team.folder_id, ben.email, "write")
    with rejected("NOT_FOUND"):
        late.join(invitation.url)
    assert early.download(file_id) == b"plan"
    team.owner.change_link(invitation.link_id)
    late.join(invitation.url)


def test_demoted_managers_link_to_managers_only_is_suspended(team, anna, folder_id):
    ben = team.add(new_user(anna.cluster), "manager")
    payroll_id = anna.mkdir("Payroll", team.managers_folder_id)
    as_team = team.acted_by(ben)
    links = [as_team.link(folder_id), as_team.link(payroll_id), as_team.link_several(folder_id, payroll_id)]
    team.owner.share(team.folder_id, ben.email, "write")
    assert list(map(is_link_open, links)) == [True, False, False]


@pytest.mark.parametrize("way", ["demoted", "disabled"])
def test_team_key_stops_for_good_when_its_creator_stops_managing(team, anna, folder_id, way):
    ben = team.add(new_user(anna.cluster), "manager")
    script = with_key(team.acted_by(ben), folder=team.owner.resolve("", folder_id).path, can_link=True)
    script.upload("report.txt", b"report")
    link = script.link(script.mkdir("Out"), until=tomorrow())
    if way == "demoted":
        team.owner.share(team.folder_id, ben.email, "write")
    else:
        set_disabled(ben)
    with rejected("PERMISSION_DENIED", "access_key_creator_gone"):
        script.names()
    assert [key.state for key in call(team.owner, "ListAccessKeys").keys] == ["creator_gone"]
    if way == "demoted":
        team.owner.share(team.folder_id, ben.email, "manage")
    else:
        set_disabled(ben, is_disabled=False)
    with rejected("PERMISSION_DENIED" if way == "demoted" else "UNAUTHENTICATED"):
        script.names()
    assert not is_link_open(link)


@pytest.mark.parametrize(
    ("options", "status"),
    [
        ({}, "INVALID_ARGUMENT"),
        ({"folder": "Managers only", "for_backups": True}, "INVALID_ARGUMENT"),
        ({"for_device": True}, "PERMISSION_DENIED"),
        ({"folder": "Third folder"}, "PERMISSION_DENIED"),
    ],
)
def test_team_key_needs_one_of_the_teams_folders_and_keeps_the_trash(user, options, status):
    with rejected(status):
        create_team(user).owner.add_key(**options)


def test_revoking_editors_own_key_suspends_its_team_links(team, anna, folder_id):
    ben = team.add(new_user(anna.cluster))
    link = with_key(ben, can_link=True).link(folder_id, until=tomorrow())
    assert call(ben, "ListAccessKeys").keys[0].link_count == 1
    ben.revoke_key()
    assert not is_link_open(link)


def test_suspended_person_cannot_create_teams_or_team_links(team, anna, folder_id):
    call_as_admin(anna.cluster, "HandleReport", link=anna.email, action="suspend", reason="Spam")
    for attempt in (lambda: create_team(anna), lambda: anna.link(folder_id), lambda: team.owner.link(folder_id)):
        with rejected("PERMISSION_DENIED", "links_suspended"):
            attempt()


def test_link_key_creates_only_expiring_links_inside_its_folder(anna):
    outside = anna.link(anna.mkdir("Private"))
    script = with_key(anna, folder="Reports/Out", can_link=True)
    file_id = script.upload("report.txt", b"report").file_id
    own = anna.link(file_id)
    link = script.link(file_id, until=tomorrow())
    assert is_link_open(link)
    assert [(each.link_id, each.path) for each in list_links(script)] == [(link.link_id, "/report.txt")]
    for status, attempt in (
        ("INVALID_ARGUMENT", lambda: script.link(file_id)),
        ("INVALID_ARGUMENT", lambda: script.link(script.mkdir("Club"), access="join_read", until=tomorrow())),
        ("INVALID_ARGUMENT", lambda: script.link_several(file_id, until=tomorrow())),
        ("NOT_FOUND", lambda: script.link(outside.file_id, until=tomorrow())),
        ("NOT_FOUND", lambda: script.end_link(own.link_id)),
        ("PERMISSION_DENIED", lambda: script.change_link(link.link_id, until="")),
    ):
        with rejected(status):
            attempt()
    script.end_link(link.link_id)
    assert (is_link_open(link), is_link_open(own)) == (False, True)


def test_ordinary_key_cannot_manage_links(user):
    link = user.link(user.mkdir("Public"))
    script = with_key(user)
    for attempt in (script.links, lambda: script.link(link.file_id), lambda: script.end_link(link.link_id)):
        with rejected("PERMISSION_DENIED", "access_key_cannot_link"):
            attempt()


def test_only_editors_who_may_link_can_preview_a_link(team, anna, folder_id):
    editor, viewer = team.add(new_user(anna.cluster)), team.add(new_user(anna.cluster), "viewer")
    joiner = new_user(anna.cluster)
    joiner.join(team.owner.link(folder_id, access="join_write").url)
    team.owner.link(folder_id, access="drop")
    anna.upload("site.jpg", b"photo", folder=folder_id)
    preview = editor.preview_sharing(folder_id)
    assert (preview.has_photos, preview.has_file_request) == (True, False)
    for person in (viewer, joiner):
        with rejected("PERMISSION_DENIED"):
            person.preview_sharing(folder_id)
