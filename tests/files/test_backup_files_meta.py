"""A backup key's files are left out of the clean-up lists, Photos and content search, and no other file is."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions, KeyScope
from cloudgrpc.errors import LastCopy
from cloudgrpc.gateway.meta.accounts import access_keys
from cloudgrpc.gateway.meta.files import changes, copying, duplicates, largest_files, trash
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.photos import hidden_photos, timeline
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.gateway.meta.search import sweep
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import originals
from cloudgrpc.gateway.meta.transfers.originals import DeviceFile, FileBackupState
from support.metadata.backup_keys import add_backup_key
from support.metadata.meta_database import KEEP, LIMITS
from support.metadata.migrations import run_fill
from support.metadata.office import Office
from support.metadata.searched_drive import Documents

pytestmark = pytest.mark.quick


@pytest.fixture
def folder_id(database, alice):
    return database.mkdir(alice, "nas")


@pytest.fixture(params=["folder key", "whole-drive key"])
def key(request, database, alice, folder_id):
    return add_backup_key(database, alice, folder_id if request.param == "folder key" else "")


def list_offered(database, person):
    """Return the paths of a drive's photos, after revoking all keys and checking that every list agrees on them."""
    database.sql("DELETE FROM access_key")
    largest, _ = database.read(largest_files.list_largest, person, largest_files.START, 99, only_videos=False)
    paths = sorted(item.path for item in largest)
    for photo_filter in (PhotoFilter(), PhotoFilter(joins_live_photos=True), PhotoFilter(since=1)):
        photos, _ = database.read(timeline.list_page, person, photo_filter, None, 99)
        assert sorted(photo.path for photo in photos) == paths
        assert sum(count for _, count in database.read(timeline.list_months, person, photo_filter)) == len(paths)
    # All the files have the same content.
    groups, _ = database.read(duplicates.list_page, person, largest_files.START, 99)
    assert sorted(item.path for group in groups for item in group) == (paths if len(paths) > 1 else [])
    return paths


def move(database, person, entry_id, folder_id, name):
    database.run(changes.move, person, entry_id, changes.MoveTarget(folder_id, name), LIMITS)


def test_only_files_that_backup_key_created_are_left_out(database, alice, key, folder_id):
    for name in ("mine.jpg", "replaced.jpg"):
        database.put(alice, name, 5, parent_id=folder_id)
    for name in ("replaced.jpg", "a.jpg", "a.jpg", "b.jpg"):
        file_id = database.put(key, name, 5, parent_id=folder_id)
    database.run(copying.copy, key, file_id, CopyTarget(folder_id, "c.jpg"), LIMITS, KEEP)
    database.run(hidden_photos.set_hidden, alice, [file_id], is_hidden=True)
    database.run(changes.trash, alice, database.put(key, "deleted.jpg", 5, parent_id=folder_id))
    assert list_offered(database, alice) == ["/nas/mine.jpg", "/nas/replaced.jpg"]
    photos, _ = database.read(timeline.list_page, alice, PhotoFilter(with_hidden=True), None, 99)
    assert len(photos) == 2


def test_backup_stays_left_out_when_its_key_is_revoked_or_its_folder_is_moved(database, alice, key, folder_id):
    repository_id = database.mkdir(alice, "repository", folder_id)
    file_id = database.put(key, "a.tmp", 5, parent_id=folder_id)
    move(database, key, file_id, repository_id, "a.jpg")
    database.sql("DELETE FROM access_key")
    move(database, alice, repository_id, alice.root_id, "old repository")
    move(database, alice, file_id, repository_id, "renamed.jpg")
    database.run(changes.trash, alice, file_id)
    database.run(trash.restore, alice, file_id, trash.RestoreTarget(None), LIMITS)
    assert list_offered(database, alice) == []


def test_file_taken_out_of_backup_is_ordinary_until_it_is_put_back(database, alice, key, folder_id):
    moved_id, restored_id = (database.put(key, name, 5, parent_id=folder_id) for name in ("a.jpg", "b.jpg"))
    photos_id = database.mkdir(alice, "photos")
    database.run(copying.copy, alice, moved_id, CopyTarget(photos_id, "copied.jpg"), LIMITS, KEEP)
    move(database, alice, moved_id, alice.root_id, "a.jpg")
    move(database, alice, moved_id, photos_id, "moved.jpg")
    database.run(changes.trash, alice, restored_id)
    database.run(trash.restore, alice, restored_id, trash.RestoreTarget(photos_id, "restored.jpg"), LIMITS)
    assert list_offered(database, alice) == ["/photos/copied.jpg", "/photos/moved.jpg", "/photos/restored.jpg"]

    move(database, alice, moved_id, folder_id, "a.jpg")
    move(database, key, moved_id, database.mkdir(key, "older", folder_id), "a.jpg")
    assert list_offered(database, alice) == ["/photos/copied.jpg", "/photos/restored.jpg"]


def test_backup_stays_left_out_when_its_folder_is_transferred(database):
    office = Office(database)
    key = add_backup_key(database, office.owner, office.clients)
    database.run(changes.trash, office.owner, office.quote)
    database.put(key, "a.jpg", 5, parent_id=office.mbarga)
    moved_id = database.put(key, "b.jpg", 5, parent_id=office.mbarga)
    move(database, office.owner, moved_id, office.clients, "moved.jpg")
    office.transfer()
    assert list_offered(database, office.editor) == ["/Clients/moved.jpg"]


def test_clean_up_leaves_out_a_repository_that_was_copied_into_a_backup_keys_folder(database, alice, folder_id):
    database.put(alice, "copied", 5, parent_id=database.mkdir(alice, "repository", folder_id))
    database.put(alice, "config", 5, parent_id=folder_id)
    database.put(alice, "mine", 5, parent_id=database.mkdir(alice, "documents"))
    database.run(access_keys.create, alice.email, AccessKeyOptions("regular", ["documents"]), "digest", LIMITS)
    for key_folder_id in (folder_id, ""):
        add_backup_key(database, alice, key_folder_id)
    largest, _ = database.read(largest_files.list_largest, alice, largest_files.START, 99, only_videos=False)
    assert [item.path for item in largest] == ["/documents/mine"]
    assert database.read(duplicates.list_page, alice, largest_files.START, 99)[0] == []


def test_members_backup_key_hides_nothing_from_owner(database, alice, bob, folder_id):
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    database.put(add_backup_key(database, bob), "a.jpg", 5, parent_id=folder_id)
    assert list_offered(database, alice) == ["/nas/a.jpg"]


def test_backup_file_can_be_deleted_as_duplicate_but_is_never_the_kept_copy(database, alice, key, folder_id):
    file_id, regular_id = database.put(key, "a.jpg", 5, parent_id=folder_id), database.put(alice, "b.jpg", 5)
    with pytest.raises(LastCopy):
        database.run(duplicates.trash, alice, regular_id, file_id)
    database.run(duplicates.trash, alice, file_id, regular_id)


def test_content_search_neither_reads_nor_finds_backup_files(database, alice, key, folder_id):
    drive = Documents(database, alice)
    file_id = database.put(key, "lease.txt", 5, parent_id=folder_id)
    assert database.read(sweep.sweep, alice.account_id, 9).unread == []
    assert drive.search(alice, "rent").unread_count == 0

    move(database, alice, file_id, alice.root_id, "lease.txt")
    assert [file.name for file in database.read(sweep.sweep, alice.account_id, 9).unread] == ["lease.txt"]
    assert drive.search(alice, "rent").unread_count == 1


def test_phone_photo_is_not_backed_up_by_a_copy_that_a_program_may_delete(database, alice, key, folder_id):
    def get_state():
        (result,), _ = database.read(originals.check, alice, [DeviceFile("mark", 5, "blake3:00")], None)
        return result.state

    file_id = database.put(key, "a.jpg", 5, parent_id=folder_id)
    assert get_state() is FileBackupState.ABSENT
    move(database, alice, file_id, alice.root_id, "a.jpg")
    assert get_state() is FileBackupState.SAFE
    database.run(originals.record, alice, [originals.BackedUpFile(DeviceFile("mark", 5), file_id, 1)])
    move(database, alice, file_id, folder_id, "a.jpg")
    assert get_state() is FileBackupState.ABSENT


@pytest.mark.parametrize("had_marks", [False, True], ids=["before 0.10.0", "0.10.0"])
@pytest.mark.both_databases
def test_upgrade_finds_backup_files_in_history(database, alice, key, folder_id, had_marks):
    database.put(alice, "replaced.jpg", 5, parent_id=folder_id)
    names = "replaced.jpg", "a.jpg", "moved.jpg", "returned.jpg"
    *_, moved_id, returned_id = (database.put(key, name, 5, parent_id=folder_id) for name in names)
    move(database, alice, moved_id, alice.root_id, "moved.jpg")
    move(database, alice, returned_id, alice.root_id, "returned.jpg")
    move(database, alice, returned_id, folder_id, "returned.jpg")
    # A regular key takes over the backup key's name.
    database.sql("DELETE FROM access_key")
    regular = database.run(access_keys.create, alice.email, AccessKeyOptions(key.key.name), "digest", LIMITS)
    scope = KeyScope(regular.key_id, regular.name, is_confined=False, is_read_only=False)
    database.put(replace(alice, key=scope), "regular.jpg", 5)
    database.sql("UPDATE entry SET backup_parent_id = ''" + ("" if had_marks else ", backup_folder_id = ''"))

    run_fill(database, "0047_backup_files")
    assert list_offered(database, alice) == ["/moved.jpg", "/nas/replaced.jpg", "/regular.jpg"]
