"""What arrives in Managers only stays private through the trash, a rewind and a restore from a backup."""

import io
from contextlib import contextmanager

import pytest

from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.core.backups.placements import Placement, find_last_paths
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.backups import restored_access, revocation_replay, revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, trash
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.backups import another_database, back_up, find_faults, journal_records, read_records, restore
from support.metadata.design_team import DesignTeam
from support.metadata.meta_database import LIMITS
from support.metadata.office import LINK_POLICY

pytestmark = pytest.mark.quick

READ = sharing.Terms("read", None)


@pytest.fixture
def team(database, alice):
    return DesignTeam(database, alice)


@pytest.fixture
def restored_from(database, team, request, tmp_path):
    """Return a context manager that restores a backup into a new database, which `team` then uses."""

    @contextmanager
    def restore_into_new(data):
        with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "new") as restored:
            restore(restored, data)
            team.db = restored
            yield restored

    return restore_into_new


def list_states(team):
    return sorted((link.name, link.state) for link in team.list_links())


def test_link_to_a_deleted_file_does_not_return_in_a_folder_that_moved_to_managers_only(database, team, alice):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    inner_id = database.mkdir(alice, "Acme", folder_id)
    file_id = database.put(alice, "rates", 1, parent_id=inner_id)
    team.link(team.owner, file_id)
    for entry_id in (file_id, inner_id):
        database.run(changes.trash, alice, entry_id)
    team.move(folder_id, team.managers_folder_id)
    for entry_id in (inner_id, file_id):
        team.restore(entry_id)
    assert team.list_paths()[-1] == "/Managers only/Clients/Acme/rates"
    assert list_states(team) == [("rates", "suspended")]


@pytest.mark.parametrize("is_purged", [False, True])
def test_restore_that_falls_back_to_managers_only_suspends_links(database, team, alice, is_purged):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    file_id = database.put(alice, "rates", 1, parent_id=folder_id)
    team.link(team.owner, file_id)
    for entry_id in (file_id, folder_id):
        database.run(changes.trash, alice, entry_id)
    if is_purged:
        database.run(changes.purge, team.owner, folder_id)
    database.run(trash.restore, team.owner, file_id, trash.RestoreTarget(None, resolves_conflicts=True), LIMITS)
    assert (team.list_paths(), list_states(team)) == (["/Managers only/rates"], [("rates", "suspended")])


def test_rewind_that_returns_a_folder_to_managers_only_suspends_its_links(database, team, alice):
    folder_id = database.mkdir(alice, "Payroll", team.managers_folder_id)
    moment = database.run(now)
    team.move(folder_id, team.folder_id)
    team.link(team.owner, folder_id)
    team.rewind(moment, team.managers_folder_id)
    assert (team.list_paths(), list_states(team)) == (["/Managers only/Payroll"], [("Payroll", "suspended")])


def test_arrival_takes_only_its_own_items_out_of_a_selection(database, team, alice):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    inner_id, other_id = (database.put(alice, "a", 1, parent_id=each) for each in (folder_id, team.folder_id))
    target = links.LinkTarget(entry_ids=[folder_id, inner_id, other_id])
    database.run(links.create, team.owner, target, {}, LINK_POLICY, digest=new_id(), sealed_token="")
    team.move(folder_id, team.managers_folder_id)
    assert database.rows("SELECT entry_id FROM album_member") == [(other_id,)]
    assert [link.state for link in team.list_links()] == ["active"]


def test_link_that_was_made_through_a_subfolder_share_is_suspended(database, team, alice, bob):
    """Such links could be created in 0.11.0."""
    folder_id = database.mkdir(alice, "Books", team.folder_id)
    share_id = database.run(sharing.share, team.owner, folder_id, bob.email, sharing.Terms("write", None))
    team.link(team.owner, folder_id)
    database.sql(f"UPDATE link SET creator_share_id = '{share_id}'")
    assert list_states(team) == [("Books", "suspended")]


def test_admin_cannot_resume_what_a_move_suspended(database, team, alice, bob, restored_from):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    team.link(team.owner, folder_id)
    database.run(sharing.share, team.owner, folder_id, bob.email, READ)
    team.move(folder_id, team.managers_folder_id)
    with restored_from(back_up(database)) as restored:
        for is_suspended in (True, False):
            everything = restored_access.AccessSelection()
            restored.run(restored_access.set_suspended, everything, "boss", is_suspended=is_suspended)
        assert list_states(team) == [("Clients", "suspended")]
        assert restored.rows("SELECT email FROM share WHERE is_suspended") == [(bob.email,)]


@pytest.mark.parametrize("source", ["journal", "change log", "later backup"])
def test_restore_returns_whatever_was_last_in_managers_only(database, team, alice, bob, restored_from, source):
    team.set_role(bob.email, TeamRole.EDITOR)
    names = ("direct", "filed", "nested", "purged", "deleted", "returned", "plain", "taken", "for accountant")
    ids = {name: database.put(alice, name, 1, parent_id=team.folder_id) for name in names}
    clients_id = database.mkdir(alice, "Clients", team.folder_id)
    database.put(alice, "rates", 1, parent_id=clients_id)
    team.link(team.owner, clients_id)
    old_id, published_id = (
        database.put(alice, name, 1, parent_id=team.managers_folder_id) for name in ("taken", "published")
    )
    books_id = database.mkdir(alice, "Books", team.managers_folder_id)
    database.run(sharing.share, team.owner, books_id, "accountant@example.org", READ)
    database.run(changes.trash, bob, ids["deleted"])
    data = back_up(database)

    outer_id = database.mkdir(alice, "New", team.folder_id)
    team.move(ids["nested"], database.mkdir(alice, "Newer", outer_id))
    team.move(ids["filed"], clients_id)
    team.move(ids["plain"], database.mkdir(alice, "Open", team.folder_id))
    team.move(ids["for accountant"], books_id)
    stale = journal_records(database)
    database.run(changes.trash, alice, old_id)
    team.restore(ids["deleted"])
    for entry_id in (
        outer_id,
        clients_id,
        *(ids[name] for name in ("direct", "purged", "deleted", "returned", "taken")),
    ):
        team.move(entry_id, team.managers_folder_id)
    database.run(changes.purge, team.owner, ids["purged"])
    database.sweep()
    for entry_id in (ids["returned"], published_id):
        team.move(entry_id, team.folder_id)
    later_data, journal = back_up(database), journal_records(database)

    with restored_from(data) as restored:
        if source == "later backup":
            later = restored_access.read_later_backup(io.BytesIO(later_data))
            restored.run(restored_access.apply_later_backup, later, "boss")
        else:
            records = journal if source == "journal" else read_records(io.BytesIO(later_data))
            restored.run(revocation_replay.replay_within_restore, [stale, records, stale, records])
            assert restored.read(revocation_replay.count_replayed)["managers_only"] == 8
        private = ["Books", "Clients", "Clients/filed", "Clients/rates", "deleted", "direct", "for accountant"]
        private += ["nested", "published", "purged", "taken", "taken (2)"]
        assert team.list_paths() == [
            "/Design/plain",
            "/Design/returned",
            *(f"/Managers only/{each}" for each in private),
        ]
        assert list_states(team) == [("Clients", "suspended")]
        assert restored.rows("SELECT 1 FROM listed_notice WHERE kind = 'returned_to_managers'")
        assert find_faults(restored) == []


def test_replay_does_not_undo_a_move_that_a_manager_made_after_the_restore(database, team, alice, restored_from):
    file_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    data = back_up(database)
    team.move(file_id, team.managers_folder_id)
    records = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        team.move(file_id, team.folder_id)
        restored.run(revocation_replay.replay, records)
        assert team.list_paths() == ["/Design/pay"]


def test_replay_applies_a_move_that_this_timeline_never_saw(database, team, alice, restored_from):
    file_id = database.put(alice, "pay", 1, parent_id=team.folder_id)
    data, split_at = back_up(database), database.run(now)
    team.move(file_id, team.managers_folder_id)
    records = journal_records(database)
    with restored_from(data) as restored:
        team.move(file_id, restored.mkdir(alice, "Old", team.folder_id))
        restored.run(revocation_replay.replay, records, unseen_after_at=split_at)
        assert team.list_paths() == ["/Design/Old", "/Managers only/pay"]


def test_placements_expire_with_revocations_and_are_only_kept_for_teams(database, team, alice):
    database.run(
        changes.move, alice, database.mkdir(alice, "a"), changes.MoveTarget(database.mkdir(alice, "b")), LIMITS
    )
    team.move(database.mkdir(alice, "Payroll", team.folder_id), team.managers_folder_id)
    for age_us, count in ((revocations.RETENTION_US - DAY_US, 1), (2 * DAY_US, 0)):
        database.age("team_placement", "recorded_at", age_us)
        database.run(revocations.sweep)
        assert len(database.rows("SELECT 1 FROM team_placement")) == count


def test_last_paths_end_at_a_cycle_from_two_timelines():
    paths = find_last_paths({"a": Placement(("top", "b"), 1), "b": Placement(("top", "a"), 2)})
    assert paths == {"a": ["b"], "b": ["a"]}
