"""Managers only stays private, whichever client moves something there and whoever had access to it before."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from support.clients.app_client import SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.s3_client import S3Client
from support.clients.s3_client import rejected as rejected_by_s3
from support.clients.sync_folder import SyncFolder, each_app
from support.clients.team_client import call, create_team, is_link_open

SUSPENDED = "Access was suspended after a move to Managers only"
MOVED_IN = "A sync app moved items to Managers only"
MOVED_OUT = "A sync app moved items out of Managers only"


@pytest.fixture
def team(anna):
    return create_team(anna)


@pytest.fixture
def folder_id(team, anna):
    return anna.mkdir("Clients", team.folder_id)


@pytest.fixture
def top(team, anna):
    """The team folder's path in WebDAV."""
    (membership,) = call(anna, "ListTeams").teams
    return f"/shared/{team.short_name}/{membership.share_name}"


@pytest.fixture
def private(team):
    """The path of Managers only in WebDAV."""
    return f"/shared/{team.short_name}/Managers only"


def add_outsider(team, entry_id, permission="write", person=None):
    person = person or new_user(team.creator.cluster)
    team.owner.share(entry_id, person.email, permission)
    person.answer(team.email)
    return person


def list_names(user, folder_id):
    listing = user.ls(folder_id)
    return sorted([*(each.folder_name for each in listing.folders), *(each.filename for each in listing.files)])


def list_subjects(user):
    """Return the subjects of a manager's notifications, newest first and without the team's name."""
    return [notice.subject.rpartition(" · ")[2] for notice in call(user, "ListNotices").notices]


def get_marks(user, folder_id):
    return [list(folder.marks) for folder in user.ls(folder_id).folders]


@pytest.mark.parametrize("route", ["grpc", "webdav", "sync app", "trash"])
def test_arrival_suspends_links_shares_and_keys_until_each_is_turned_back_on(
    team, anna, folder_id, top, private, route
):
    inner_id = anna.mkdir("Acme", folder_id)
    file_id = anna.upload("rates.txt", b"rates", folder=inner_id).file_id
    links = [team.owner.link(folder_id), team.owner.link(file_id)]
    invitation = team.owner.link(inner_id, access="join_read")
    request = team.owner.link(inner_id, access="drop")
    outsider = add_outsider(team, inner_id)
    s3 = S3Client(team.owner, "Acme", folder=team.owner.resolve("", folder_id).path)
    dav = DavClient(team.owner, folder=team.owner.resolve("", inner_id).path)

    if route == "grpc":
        anna.move(folder_id, team.managers_folder_id)
    elif route == "trash":
        anna.delete(folder_id)
        call(team.owner, "RestoreFile", file_id=folder_id, target_folder_id=team.managers_folder_id)
    else:
        client = DavClient(anna) if route == "webdav" else SyncAppClient(anna)
        client("MOVE", f"{top}/Clients", 201, to=f"{private}/Clients")

    assert list(map(is_link_open, [*links, request])) == [False, False, True]
    with rejected("NOT_FOUND"):
        outsider.download(file_id)
    with rejected("NOT_FOUND"):
        new_user(anna.cluster).join(invitation.url)
    with rejected_by_s3(403, "AccessDenied"):
        s3.read("rates.txt")
    dav("GET", "/rates.txt", 403)
    keys = call(team.owner, "ListAccessKeys").keys
    assert [key.state for key in keys] == ["suspended"] * 2
    (notice,) = [notice for notice in call(anna, "ListNotices").notices if notice.subject.endswith(SUSPENDED)]
    for name in ("Acme, Clients, rates.txt", outsider.email, *(key.name for key in keys)):
        assert name in notice.line

    team.owner.change_link(links[1].link_id)
    team.owner.share(inner_id, outsider.email, "write")
    call(team.owner, "ResumeAccessKey", key_id=keys[0].key_id)
    assert list(map(is_link_open, links)) == [False, True]
    assert outsider.download(file_id) == dav.read("/rates.txt") == b"rates"
    with rejected_by_s3(403, "AccessDenied"):
        s3.read("rates.txt")


def test_moves_that_do_not_enter_managers_only_suspend_nothing(team, anna, folder_id):
    payroll_id, archive_id = (anna.mkdir(name, team.managers_folder_id) for name in ("Payroll", "Archive"))
    links = [team.owner.link(payroll_id), team.owner.link(folder_id)]
    accountant = add_outsider(team, payroll_id)
    script = replace(anna, token=team.owner.add_key(folder="/Managers only/Payroll").key)
    anna.move(anna.mkdir("Other", team.folder_id), payroll_id)
    anna.move(folder_id, anna.mkdir("2027", team.folder_id))
    anna.move(payroll_id, archive_id)
    anna.delete(payroll_id)
    call(team.owner, "RestoreFile", file_id=payroll_id, target_folder_id=team.managers_folder_id, reveal=True)
    anna.move(payroll_id, team.folder_id)
    assert list(map(is_link_open, links)) == [True, True]
    assert list_names(accountant, payroll_id) == list_names(script, "") == ["Other"]
    assert SUSPENDED not in list_subjects(anna)


def test_move_preview_lists_who_loses_access_in_managers_only(team, anna, folder_id):
    team.owner.link(anna.mkdir("Acme", folder_id))
    outsider = add_outsider(team, folder_id)
    lost = team.owner.preview_access("move", folder_id, to=team.managers_folder_id).lost
    assert (lost.public_links, [grant.email for grant in lost.grants if grant.email]) == (1, [outsider.email])


def test_changing_a_suspended_team_link_does_not_turn_it_back_on(team, anna, folder_id):
    link = team.owner.link(folder_id)
    anna.move(folder_id, team.managers_folder_id)
    changed = team.owner.change_link(link.link_id, label="old")
    assert (changed.label, changed.is_suspended_by_move, is_link_open(link)) == ("old", True, False)


def test_sync_app_cannot_turn_a_link_back_on(team, anna, folder_id, top):
    app, shares = SyncAppClient(anna, for_device=True), "/apps/files_sharing/api/v1/shares"
    share_id = app.ocs("POST", shares, path=f"{top}/Clients", shareType=3)["id"]
    anna.move(folder_id, team.managers_folder_id)
    app.ocs("PUT", f"{shares}/{share_id}", note="")
    assert [link.state for link in team.owner.links()] == ["suspended"]


def test_sync_app_only_offers_links_to_those_who_can_create_them(team, anna, folder_id, private):
    payroll_id = anna.mkdir("Payroll", team.managers_folder_id)
    outsider, editor = new_user(anna.cluster), team.add(new_user(anna.cluster))
    for entry_id in (folder_id, payroll_id):
        anna.upload("a.txt", b"a", folder=entry_id)
        for person in (outsider, editor):
            add_outsider(team, entry_id, person=person)
    paths = [f"/shared/{team.short_name}/{name}/a.txt" for name in ("Clients", "Payroll")]
    for person, expected in ((outsider, [False, False]), (editor, [True, False])):
        app = SyncAppClient(person, for_device=True)
        assert ["R" in app.details(path)["oc:permissions"] for path in paths] == expected
    assert "R" in SyncAppClient(anna, for_device=True).details(f"{private}/Payroll/a.txt")["oc:permissions"]


def test_link_that_was_turned_back_on_names_its_creator_and_depends_on_the_manager(team, anna, folder_id):
    ben, carl = team.add(new_user(anna.cluster)), team.add(new_user(anna.cluster), "manager")
    link = ben.link(anna.upload("rates.txt", b"rates", folder=folder_id).file_id)
    anna.move(folder_id, team.managers_folder_id)
    with rejected("NOT_FOUND"):
        ben.change_link(link.link_id)
    resumed = team.acted_by(carl).change_link(link.link_id)
    assert (resumed.creator_email, resumed.resumed_by_email, is_link_open(link)) == (ben.email, carl.email, True)
    team.owner.unshare(file_id=team.folder_id, email=carl.email)
    assert not is_link_open(link)


@pytest.mark.parametrize("reason", ["moved", "creator left"])
def test_suspended_link_makes_nothing_public(team, anna, folder_id, reason):
    ben = team.add(new_user(anna.cluster))
    link = ben.link(folder_id)
    parent_id = team.managers_folder_id if reason == "moved" else team.folder_id
    if reason == "moved":
        anna.move(folder_id, parent_id)
    else:
        team.owner.unshare(file_id=team.folder_id, email=ben.email)
    assert (get_marks(anna, parent_id), anna.audience(folder_id).audience.suspended_links) == ([[]], 1)
    team.owner.change_link(link.link_id)
    assert (get_marks(anna, parent_id), anna.audience(folder_id).audience.suspended_links) == ([["public"]], 0)


@pytest.mark.parametrize("role", ["outsider", "viewer", "editor"])
def test_subfolder_share_does_not_allow_links(team, anna, folder_id, role):
    payroll_id = anna.mkdir("Payroll", team.managers_folder_id)
    person = new_user(anna.cluster) if role == "outsider" else team.add(new_user(anna.cluster), role)
    for entry_id in (folder_id, payroll_id):
        add_outsider(team, entry_id, person=person)
    for entry_id in [payroll_id] if role == "editor" else [payroll_id, folder_id]:
        for access in ("read", "drop"):
            with rejected("PERMISSION_DENIED", "owner_only"):
                person.link(entry_id, access=access)
        with rejected("PERMISSION_DENIED", "owner_only"):
            person.preview_sharing(entry_id)
    assert is_link_open(anna.link(payroll_id))
    assert is_link_open((person if role == "editor" else anna).link(folder_id))


def test_sync_app_really_moves_between_the_teams_folders_and_only_copies_elsewhere(team, anna, top, private):
    ben = team.add(new_user(anna.cluster), "manager")
    file_id = anna.upload("pay.txt", b"pay", folder=team.folder_id).file_id
    app = SyncAppClient(anna)
    app("MOVE", f"{top}/pay.txt", 201, to=f"{private}/pay.txt")
    assert (list_names(anna, team.folder_id), anna.resolve("/pay.txt", team.managers_folder_id).file.file_id) == (
        [],
        file_id,
    )
    app("MOVE", f"{private}/pay.txt", 201, to="/copy.txt")
    assert list_names(anna, team.managers_folder_id) == ["pay.txt"]
    assert list_subjects(ben)[0] == MOVED_IN
    app("MOVE", f"{private}/pay.txt", 201, to=f"{top}/pay.txt")
    app("MOVE", f"{top}/pay.txt", 201, to=f"{top}/paid.txt")
    app("MOVE", f"{top}/paid.txt", 201, to="/other copy.txt")
    assert (list_names(anna, team.folder_id), list_names(anna, team.managers_folder_id)) == (["paid.txt"], [])
    assert list_subjects(ben)[:2] == [MOVED_OUT, MOVED_IN]


def test_sync_app_only_copies_between_two_shares_on_the_same_side(team, anna):
    first_id, second_id = (anna.mkdir(name, team.managers_folder_id) for name in ("First", "Second"))
    anna.upload("pay.txt", b"pay", folder=first_id)
    accountant = add_outsider(team, second_id, person=add_outsider(team, first_id))
    shared = f"/shared/{team.short_name}"
    SyncAppClient(accountant)("MOVE", f"{shared}/First/pay.txt", 201, to=f"{shared}/Second/pay.txt")
    assert list_names(anna, first_id) == list_names(anna, second_id) == ["pay.txt"]


@pytest.mark.slow
@each_app
def test_dragging_to_managers_only_removes_the_editors_copy(team, anna, folder_id, top, private, tmp_path, app):
    anna.upload("pay.txt", b"pay", folder=team.folder_id)
    anna.upload("rates.txt", b"rates", folder=folder_id)
    laptops = [SyncFolder(user, tmp_path / user.email, app) for user in (anna, team.add(new_user(anna.cluster)))]
    for laptop in laptops:
        laptop.write("own", b"own")
        laptop.sync()
    drive = laptops[0].path
    for name in ("pay.txt", "Clients"):
        (drive / top[1:] / name).rename(drive / private[1:] / name)
    for laptop in (*laptops, laptops[0]):
        laptop.sync()
    assert set(laptops[0].files()) == {"own", f"{private[1:]}/pay.txt", f"{private[1:]}/Clients/rates.txt"}
    assert set(laptops[1].files()) == {"own"}
    assert anna.resolve("/Clients", team.managers_folder_id).folder.folder_id == folder_id


def test_team_is_rewound_one_folder_at_a_time(team):
    moment = (datetime.now(UTC) - timedelta(hours=1)).isoformat()
    for rpc in ("PreviewRewind", "Rewind"):
        with rejected("PERMISSION_DENIED", "team_rewind_too_wide"):
            call(team.owner, rpc, moment=moment)
        for folder_id in (team.folder_id, team.managers_folder_id):
            call(team.owner, rpc, folder_id=folder_id, moment=moment)
