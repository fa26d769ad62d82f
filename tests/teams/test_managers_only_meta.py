"""What arrives in Managers only stays private through the trash, a rewind and a restore from a backup."""

import io
from contextlib import contextmanager

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.core.backups.placements import Placement, find_last_paths
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.accounts import access_keys
from cloudgrpc.gateway.meta.backups import backup, restored_access, restoring, revocation_replay, revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, saves, trash, tree
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.webdav import write_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata.backups import another_database, back_up, find_faults, journal_records, read_records
from support.metadata.design_team import DesignTeam
from support.metadata.large_folder import clone_statements
from support.metadata.meta_database import LIMITS
from support.metadata.office import LINK_POLICY

pytestmark = pytest.mark.quick

READ = sharing.Terms("read", None)
WRITE = sharing.Terms("write", None)


@pytest.fixture
def team(database, alice):
    return DesignTeam(database, alice)


@pytest.fixture
def restored_from(database, team, request, tmp_path):
    """Return a context manager that restores a backup into a new database, which `team` then uses."""

    @contextmanager
    def restore_into_new(data, *, with_keys=False):
        with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "new") as restored:
            restored.run(restoring.restore, io.BytesIO(data), "boss", with_keys=with_keys)
            team.db = restored
            yield restored

    return restore_into_new


def list_states(team):
    return sorted((link.name, link.state) for link in team.list_links())


def add_key(team, *folder):
    options = AccessKeyOptions("script", folder=folder)
    return team.db.run(access_keys.create_own, team.owner, options, new_id(), LIMITS).key_id


def back_up_with_keys(database):
    file = io.BytesIO()
    database.read(backup.write, file, "test", with_keys=True)
    return file.getvalue()


def list_suspended_people(database):
    return sorted(database.rows("SELECT email, permission FROM share WHERE is_suspended AND is_suspended_by_move"))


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


def test_file_that_arrives_alone_leaves_its_selection(database, team, alice):
    pay_id, menu_id = (database.put(alice, name, 1, parent_id=team.folder_id) for name in ("pay", "menu"))
    target = links.LinkTarget(entry_ids=[pay_id, menu_id])
    database.run(links.create, team.owner, target, {}, LINK_POLICY, digest=new_id(), sealed_token="")
    team.move(pay_id, team.managers_folder_id)
    assert database.rows("SELECT entry_id FROM album_member") == [(menu_id,)]


def test_sync_app_only_copies_to_another_teams_managers_only(database, team, alice):
    other = DesignTeam(database, alice, "Sales")
    database.put(alice, "rates", 1, parent_id=team.folder_id)
    request = DavRequest(alice, ("shared", "design", "Design", "rates"), is_by_app=True)
    destination = write_operations.DavDestination(("shared", "sales", "Managers only", "rates"), may_replace=False)
    database.run(write_operations.move, request, destination, LIMITS)
    assert (team.list_paths(), other.list_paths()) == (["/Design/rates"], ["/Managers only/rates"])


def test_link_that_was_made_through_a_subfolder_share_is_suspended(database, team, alice, bob):
    """Such links could be created in 0.11.0."""
    folder_id = database.mkdir(alice, "Books", team.folder_id)
    share_id = database.run(sharing.share, team.owner, folder_id, bob.email, sharing.Terms("write", None))
    team.link(team.owner, folder_id)
    database.sql(f"UPDATE link SET creator_share_id = '{share_id}'")
    assert list_states(team) == [("Books", "suspended")]


def test_arrival_only_spares_shares_that_a_manager_holds(database, team, alice, bob):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    for email in (alice.email, bob.email):
        database.run(sharing.share, team.owner, folder_id, email, READ)
    # Bob changed his address before he accepted, and Alice has the old one now.
    database.sql(f"UPDATE share SET typed_email = '{alice.email}', consent = 'waiting' WHERE email = '{bob.email}'")
    team.move(folder_id, team.managers_folder_id)
    assert list_suspended_people(database) == [(bob.email, "read")]


def test_changing_a_suspended_persons_role_does_not_turn_their_share_back_on(database, team, alice, bob):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    share_id = database.run(sharing.share, team.owner, folder_id, bob.email, WRITE)
    team.move(folder_id, team.managers_folder_id)
    database.run(sharing.share, team.owner, folder_id, bob.email, READ, expected_id=share_id)
    assert list_suspended_people(database) == [(bob.email, "read")]
    database.run(sharing.share, team.owner, folder_id, bob.email, READ, expected_id=share_id)
    assert list_suspended_people(database) == []


def test_suspended_editor_who_is_added_again_as_a_viewer_cannot_edit(database, team, alice, bob):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    database.run(sharing.share, team.owner, folder_id, bob.email, WRITE)
    team.move(folder_id, team.managers_folder_id)
    added = database.run(sharing.share_with_all, team.owner, folder_id, [bob.email], READ, notify=False)
    assert (added.shared, added.already_members) == ([bob.email], [])
    assert database.read(tree.resolve_entry, bob, folder_id).permission == "read"


def test_file_that_was_moved_onto_one_in_managers_only_does_not_return(database, team, alice, restored_from):
    source_id = database.put(alice, "pay", 2, parent_id=team.folder_id)
    target_id = database.put(alice, "pay", 1, parent_id=team.managers_folder_id)
    data, moment = back_up(database), database.run(now)
    source, target = (database.read(tree.resolve_entry, alice, each) for each in (source_id, target_id))
    database.run(saves.overwrite, alice, source, target, LIMITS, is_move=True)
    team.rewind(moment)
    assert (team.list_paths(), team.get_size(target_id)) == (["/Managers only/pay"], 2)
    records = journal_records(database)
    with restored_from(data) as restored:
        restored.run(revocation_replay.replay, records)
        assert team.list_paths() == ["/Managers only/pay", "/Managers only/pay (2)"]


def test_folder_with_thousands_of_links_arrives_in_one_transaction(database, team, alice):
    folder_id = database.mkdir(alice, "Payslips", team.folder_id)
    file_id = database.put(alice, "first", 1, parent_id=folder_id)
    team.link(team.owner, file_id)
    for statement in clone_statements(file_id, [folder_id], 5000):
        database.sql(statement)
    (link,) = database.read(lambda: list(Link.select().dicts()))
    clone_ids = database.rows(f"SELECT entry_id FROM entry WHERE parent_id = '{folder_id}' AND name <> 'first'")
    clones = [link | {"link_id": new_id(), "digest": new_id(), "entry": entry_id} for (entry_id,) in clone_ids]
    for start in range(0, len(clones), 500):
        database.run(lambda start=start: Link.insert_many(clones[start : start + 500]).execute())
    team.move(folder_id, team.managers_folder_id)
    assert database.rows("SELECT COUNT(*) FROM link WHERE is_suspended") == [(5001,)]


def replay_from(source, restored, later_data, records):
    if source == "later backup":
        later = restored_access.read_later_backup(io.BytesIO(later_data))
        restored.run(restored_access.apply_later_backup, later, "boss")
    else:
        restored.run(revocation_replay.replay, records)


@pytest.mark.parametrize("source", ["journal", "later backup"])
def test_restore_does_not_spare_the_share_of_a_former_manager(database, team, alice, bob, restored_from, source):
    team.set_role(bob.email, TeamRole.MANAGER)
    folder_id = database.mkdir(alice, "Payroll", team.folder_id)
    database.run(sharing.share, team.owner, folder_id, bob.email, WRITE)
    data = back_up(database)
    team.set_role(bob.email, TeamRole.VIEWER)
    team.move(folder_id, team.managers_folder_id)
    later = back_up(database), journal_records(database)
    with restored_from(data) as restored:
        replay_from(source, restored, *later)
        assert list_suspended_people(restored) == [(bob.email, "write")]


@pytest.mark.parametrize("source", ["journal", "later backup"])
def test_restore_does_not_turn_on_what_a_move_suspended(database, team, alice, bob, restored_from, source):
    folder_id = database.mkdir(alice, "Payroll", team.managers_folder_id)
    database.run(sharing.share, team.owner, folder_id, bob.email, READ)
    team.link(team.owner, folder_id)
    data = back_up(database)
    for parent_id in (team.folder_id, team.managers_folder_id):
        team.move(folder_id, parent_id)
    later = back_up(database), journal_records(database)
    with restored_from(data) as restored:
        replay_from(source, restored, *later)
        restored.run(restored_access.set_suspended, restored_access.AccessSelection(), "boss", is_suspended=False)
        assert list_suspended_people(restored) == [(bob.email, "read")]
        assert list_states(team) == [("Payroll", "suspended")]


def test_restore_does_not_turn_on_a_key_that_a_move_suspended(database, team, alice, restored_from):
    folder_id = database.mkdir(alice, "Clients", team.folder_id)
    add_key(team, "Design", "Clients")
    data = back_up_with_keys(database)
    for parent_id in (team.managers_folder_id, team.folder_id):
        team.move(folder_id, parent_id)
    records = read_records(io.BytesIO(back_up_with_keys(database)))
    with restored_from(data, with_keys=True) as restored:
        restored.run(revocation_replay.replay, records)
        assert restored.rows("SELECT name FROM access_key WHERE is_suspended") == [("script",)]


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


def test_restore_avoids_a_folder_that_has_a_key_or_is_still_in_the_team_folder(database, team, alice, restored_from):
    pay_id, tax_id = (database.put(alice, name, 1, parent_id=team.folder_id) for name in ("pay", "tax"))
    books_id = database.mkdir(alice, "Books", team.managers_folder_id)
    add_key(team, "Managers only", "Books")
    staff_id = database.mkdir(alice, "Staff", team.folder_id)
    data = back_up_with_keys(database)
    team.move(staff_id, team.managers_folder_id)
    # The folder's own move has expired, so it stays in the team folder.
    database.age("team_placement", "recorded_at", revocations.RETENTION_US + DAY_US)
    team.move(pay_id, staff_id)
    team.move(tax_id, books_id)
    records = journal_records(database)
    with restored_from(data, with_keys=True) as restored:
        restored.run(revocation_replay.replay, records)
        assert team.list_paths() == ["/Design/Staff", *(f"/Managers only/{name}" for name in ("Books", "pay", "tax"))]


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
