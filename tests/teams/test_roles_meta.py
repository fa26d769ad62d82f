"""Only a current manager acts for a team, and a team never loses its last manager or its two folders."""

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.errors import (
    AccessKeyCreatorGone,
    AccessKeySuspended,
    LastTeamManager,
    NotTeamManager,
    TeamFolderFixed,
    TeamUnavailable,
)
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys
from cloudgrpc.gateway.meta.files import changes, tree
from cloudgrpc.gateway.meta.teams import acting, members, roles, teams
from support.metadata.meta_database import LIMITS, visitor

pytestmark = pytest.mark.quick


@pytest.fixture
def folders(database, alice):
    return database.run(teams.create, alice, "Design", visitor()).folders


@pytest.fixture
def team(database, alice, folders):
    """The team, as its manager Alice acts for it."""
    return database.run(acting.find_caller, alice, "design", may_be_closed=False)


def set_role(database, team, person, role):
    database.run(members.set_role_as_admin, team.account_id, person.email, role, "test")


def run_transaction(database, request, work):
    def run():
        with request.wrap_transaction():
            return work()

    return database.run(run)


def make_folder(database, request, team, folders):
    return run_transaction(database, request, lambda: changes.make_folder(team, folders.folder_id, "Plans", LIMITS))


@pytest.mark.parametrize("role", [None, TeamRole.VIEWER, TeamRole.EDITOR])
def test_only_a_manager_can_act_for_a_team(database, team, bob, role):
    if role:
        set_role(database, team, bob, role)
    with pytest.raises(NotTeamManager):
        database.run(acting.find_managed, bob, "design")


@pytest.mark.parametrize(("column", "may_be_closed"), [("closes_at", False), ("disabled_at", True)])
def test_manager_cannot_act_for_closed_or_disabled_team(database, team, alice, column, may_be_closed):
    database.sql(f"UPDATE account SET {column} = 1 WHERE account_id = '{team.account_id}'")
    with pytest.raises(TeamUnavailable):
        database.run(acting.find_managed, alice, "design", may_be_closed=may_be_closed)


def test_request_stops_once_someone_else_has_demoted_its_manager(database, team, folders, alice, bob):
    request = acting.ManagerRequest(team, alice)
    set_role(database, team, bob, TeamRole.MANAGER)
    run_transaction(database, request, lambda: None)
    set_role(database, team, alice, TeamRole.EDITOR)
    with pytest.raises(NotTeamManager):
        make_folder(database, request, team, folders)


def test_manager_can_only_step_down_if_another_remains_and_their_request_finishes(database, team, folders, alice, bob):
    request = acting.ManagerRequest(team, alice)

    def step_down():
        database.database.engine.execute_sql(f"DELETE FROM share WHERE email = '{alice.email}'")

    with pytest.raises(LastTeamManager):
        run_transaction(database, request, step_down)
    assert database.run(roles.find_manager, team.email, alice.email)

    set_role(database, team, bob, TeamRole.MANAGER)
    run_transaction(database, request, step_down)
    assert make_folder(database, request, team, folders).name == "Plans"


def test_last_manager_cannot_leave_until_there_is_another(database, team, alice, bob):
    with pytest.raises(LastTeamManager):
        database.run(roles.check_can_leave_all, alice.email)
    set_role(database, team, bob, TeamRole.MANAGER)
    database.run(roles.check_can_leave_all, alice.email)


def test_team_keeps_exactly_its_two_folders(database, team, folders):
    with pytest.raises(TeamFolderFixed):
        database.mkdir(team, "Third")
    for folder_id in (folders.folder_id, folders.managers_folder_id):
        with pytest.raises(TeamFolderFixed):
            database.run(changes.trash, team, folder_id)


def test_team_folder_is_told_from_managers_only_and_from_its_subfolders(database, team, folders):
    ids = (folders.folder_id, folders.managers_folder_id, database.mkdir(team, "Plans", folders.folder_id))
    entries = [database.run(tree.resolve_entry, team, entry_id) for entry_id in ids]
    assert [database.run(roles.is_team_folder, entry) for entry in entries] == [True, False, False]


def test_team_key_stops_working_when_its_creator_leaves(database, team, folders, alice, bob):
    manager = database.run(roles.find_manager, team.email, alice.email)
    options = AccessKeyOptions("scanner", folder=(database.run(tree.resolve_entry, team, folders.folder_id).name,))
    database.run(access_keys.create, team.account_id, options, "digest", LIMITS, manager=manager)
    assert database.run(access_key_auth.find, "digest").account_id == team.account_id

    set_role(database, team, bob, TeamRole.MANAGER)
    set_role(database, team, alice, None)
    with pytest.raises(AccessKeyCreatorGone):
        database.run(access_key_auth.find, "digest")


def test_team_key_stops_working_when_its_folder_moves_to_managers_only(database, team, folders, alice):
    scans_id = database.mkdir(team, "Scans", folders.folder_id)
    options = AccessKeyOptions("scanner", folder=database.run(tree.resolve_entry, team, scans_id).owner_names)
    manager = database.run(roles.find_manager, team.email, alice.email)
    database.run(access_keys.create, team.account_id, options, "digest", LIMITS, manager=manager)
    assert database.run(access_key_auth.find, "digest").root_id == scans_id

    database.run(changes.move, team, scans_id, changes.MoveTarget(folders.managers_folder_id), LIMITS)
    with pytest.raises(AccessKeySuspended):
        database.run(access_key_auth.find, "digest")
