"""Maintenance only removes the empty folders that S3 left behind, and only once nothing can need them."""

import asyncio

import pytest

from cloudgrpc.gateway.actions.s3 import unused_folders as sweeping
from cloudgrpc.gateway.meta.files import changes, trash, tree
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.models import Rewind
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.s3 import lookup, targets, write_operations
from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest
from support.metadata.large_folder import add_folders_statement
from support.metadata.meta_database import HOUR, LIMITS
from support.metadata.office import Office

pytestmark = pytest.mark.quick


@pytest.fixture
def folder_id(database, alice):
    """The ID of /data/a/b, which S3 created two days ago for an upload that never arrived."""
    database.mkdir(alice, "data")
    folder = database.run(targets.prepare, ObjectRequest(alice, "data", "a/b/file"), LIMITS).folder
    database.age("entry", "created_at", 48 * HOUR)
    return folder.entry_id


def sweep(database):
    asyncio.run(sweeping.UnusedFolderSweep(database.database).run_once())


def list_folders(database):
    names = database.rows("SELECT name FROM entry WHERE kind = 'folder' AND name <> '' AND purged_at IS NULL")
    return sorted(name for (name,) in names)


def expire_rewinds(database):
    database.sql("DELETE FROM former_state")


@pytest.mark.usefixtures("folder_id")
def test_unused_folder_is_removed_with_its_unused_parents(database, alice):
    sweep(database)
    assert (list_folders(database), database.events("entry.purged")) == (["data"], 2)
    database.check_consistency(alice)


@pytest.mark.usefixtures("folder_id")
def test_new_folder_stays(database):
    database.age("entry", "created_at", -25 * HOUR)
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]


def test_folder_stays_while_its_file_can_be_restored_or_rewound(database, alice, folder_id):
    file_id = database.put(alice, "file", 1, parent_id=folder_id)
    database.sql("DELETE FROM upload")
    before = database.digest()
    sweep(database)
    assert database.digest() == before

    database.run(changes.trash, alice, file_id)
    expire_rewinds(database)
    sweep(database)
    database.run(trash.restore, alice, file_id, trash.RestoreTarget(None), LIMITS)
    database.run(changes.move, alice, file_id, MoveTarget(""), LIMITS)
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]

    expire_rewinds(database)
    sweep(database)
    assert list_folders(database) == ["data"]


def test_folder_stays_while_a_backup_keys_deletion_is_kept(database, alice, folder_id):
    database.run(changes.purge, alice, database.put(alice, "file", 1, parent_id=folder_id), is_kept=True)
    expire_rewinds(database)
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]


def test_folder_stays_during_an_upload(database, alice, folder_id):
    database.begin(alice, "file", 1, parent_id=folder_id)
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]


def test_folder_stays_while_it_receives_an_albums_uploads(database, alice, folder_id):
    database.run(albums.create, alice, "Trip", [])
    database.sql(f"UPDATE album SET folder_id = '{folder_id}'")
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]


def test_folder_stays_while_its_parent_is_being_transferred(database):
    office = Office(database)
    database.run(targets.prepare, ObjectRequest(office.owner, "Office", "Clients/unused/file"), LIMITS)
    database.age("entry", "created_at", 48 * HOUR)
    with office.transferring():
        sweep(database)
        assert office.find(office.owner, "Office/Clients/unused")


def test_folder_in_the_trash_stays_with_its_parent(database, alice, folder_id):
    database.run(changes.trash, alice, database.run(tree.resolve_entry, alice, folder_id).parent_id)
    expire_rewinds(database)
    before = database.digest()
    sweep(database)
    assert database.digest() == before


def test_only_folders_that_s3_created_and_does_not_list_are_removed(database, alice, folder_id):
    def find_id(key):
        return database.run(lookup.find_entry, ObjectRequest(alice, "data", key)).entry_id

    for key in ("marked/", "unmarked/", "unmarked/inner/"):
        database.run(write_operations.put_marker, ObjectRequest(alice, "data", key), {}, LIMITS)
    database.mkdir(alice, "inner", database.mkdir(alice, "web", find_id("")))
    keys = "unmarked/", "unmarked/inner/", "web/", "web/inner/"
    database.run(write_operations.delete_objects, [ObjectRequest(alice, "data", key) for key in keys])
    for (entry_id,) in database.rows("SELECT entry_id FROM entry WHERE trashed_at IS NOT NULL"):
        database.run(trash.purge, alice, entry_id)
    database.run(changes.move, alice, folder_id, MoveTarget(None, "renamed"), LIMITS)
    # This has the same columns as a folder from before the upgrade.
    database.sql(add_folders_statement(find_id(""), {new_id(): "older"}))
    database.age("entry", "created_at", 48 * HOUR)
    expire_rewinds(database)
    sweep(database)
    assert list_folders(database) == ["a", "data", "marked", "older", "renamed", "web"]


def test_sweep_continues_after_a_page_of_folders_in_use(database, alice, folder_id):
    in_use = {f"{number:032}": f"hidden{number}" for number in range(sweeping.FOLDERS_PER_RUN)}
    database.sql(add_folders_statement(alice.root_id, in_use))
    database.sql("UPDATE entry SET is_made_by_s3 = TRUE, is_hidden = TRUE WHERE name > 'hidden'")
    task = sweeping.UnusedFolderSweep(database.database)
    for _ in range(2):
        asyncio.run(task.run_once())
    assert not database.run(tree.is_retained, folder_id)
    assert len(list_folders(database)) == 1 + len(in_use)


def test_folder_stays_while_it_is_the_target_of_the_last_rewind(database, alice, folder_id):
    database.run(lambda: Rewind.create(account=alice.account_id, folder_id=folder_id, target_at=1, began_at=2))
    sweep(database)
    assert list_folders(database) == ["a", "b", "data"]
