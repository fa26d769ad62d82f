"""Test which of another timeline's files count as missing, and that recovering them exposes nothing."""

from __future__ import annotations

import io

import pytest

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import Missing, NameTaken
from cloudgrpc.gateway.meta.accounts import account_admin, closed_accounts
from cloudgrpc.gateway.meta.backups import recovered_files
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.export.snapshot import open_snapshot
from cloudgrpc.gateway.meta.export.timeline_files import PathPart, TimelineSnapshot, iter_missing
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import takedowns
from cloudgrpc.gateway.meta.photos import hidden_filter, hidden_photos
from cloudgrpc.gateway.meta.transfers import upload_commit
from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload
from support.metadata.backups import back_up
from support.metadata.meta_database import KEEP, LIMITS, visitor

pytestmark = pytest.mark.quick

SIZE = 10
DIGEST = "blake3:01"
OTHER_DIGEST = "blake3:02"


def send(database, person, name, digest=DIGEST, claimed_by=""):
    upload_id = database.begin(person, name, SIZE)
    database.send(upload_id, 0, SIZE)
    return StoredUpload(upload_id, [], digest, 1, claimed_by=claimed_by)


def store(database, person, name, **options):
    return database.run(upload_commit.commit_one, send(database, person, name, **options), KEEP).file_id


def open_state(data):
    return open_snapshot(TimelineSnapshot, io.BytesIO(data))


def purge(database, person, file_id):
    database.run(changes.purge, person, file_id)
    database.sweep()


def test_renamed_locked_folder_is_recovered_locked(database, alice):
    folder_id = database.mkdir(alice, "Private")
    database.sql("UPDATE entry SET is_hidden = TRUE, is_locked = TRUE WHERE name = 'Private'")
    timeline = back_up(database)
    purge(database, alice, folder_id)
    with open_state(timeline) as theirs:
        (folder,) = map(theirs.describe_entry, theirs.iter_entries(alice.root_id))
    recovered_id = database.run(recovered_files.create_folder, alice, alice.root_id, folder, LIMITS)
    assert recovered_id in database.read(hidden_filter.list_locked_folder_ids, [alice.account_id])


def strand_photo(database, person, **options):
    """Return a backup with a photo that the database doesn't have."""
    file_id = store(database, person, "photo", **options)
    timeline = back_up(database)
    purge(database, person, file_id)
    return timeline


def list_missing(database, timeline, shared=None, split_at=0):
    with open_state(timeline) as theirs, open_state(back_up(database)) as ours:
        return [file.entry.name for file in iter_missing(theirs, ours, shared, sealing.keyring(), split_at)]


def recover(database, person, timeline, name="recovered"):
    """Recover the timeline's only file, and return the copy's ID."""
    with open_state(timeline) as theirs:
        (file,) = (file for owner in theirs.owners() for file in theirs.iter_files(owner))
        original, origin = theirs.describe_entry(file.entry), theirs.get_origin(file.entry.version_id)
    return database.run(recovered_files.commit, file, original, origin, send(database, person, name), KEEP).file_id


@pytest.mark.parametrize(
    ("stranded", "live", "missing"),
    [
        pytest.param({}, {}, [], id="same content"),
        pytest.param({}, {"digest": OTHER_DIGEST}, ["photo"], id="other content"),
        pytest.param({"claimed_by": "app"}, {}, ["photo"], id="stranded is unverified"),
        pytest.param({}, {"claimed_by": "app"}, ["photo"], id="live is unverified"),
        pytest.param({"claimed_by": "app"}, {"claimed_by": "app"}, ["photo"], id="neither is verified"),
    ],
)
def test_file_of_same_size_is_skipped_only_if_verified_digests_match(database, alice, stranded, live, missing):
    timeline = strand_photo(database, alice, **stranded)
    store(database, alice, "photo", **live)
    assert list_missing(database, timeline) == missing


def test_file_is_missing_if_its_duplicates_are_lost_trashed_replaced_or_in_another_drive(database, alice, bob):
    timeline = strand_photo(database, alice)
    database.run(changes.trash, alice, store(database, alice, "trashed"))
    store(database, alice, "replaced")
    store(database, alice, "replaced", digest=OTHER_DIGEST)
    store(database, bob, "photo")
    # This comes last, because uploading the same content would repair it.
    database.mark_copy_bad(*database.chunks_of(store(database, alice, "lost")), "pool")
    assert list_missing(database, timeline) == ["photo"]


def test_file_is_missing_while_its_duplicate_is_only_on_an_offline_node(database, alice):
    timeline = strand_photo(database, alice)
    store(database, alice, "twin")
    database.set_offline("pool")
    assert list_missing(database, timeline) == ["photo"]


def test_file_deleted_after_timelines_split_is_not_missing(database, alice):
    timeline = strand_photo(database, alice)
    with open_state(timeline) as shared:
        assert not list_missing(database, timeline, shared)


def test_erased_accounts_file_is_not_missing_even_after_its_row_is_deleted(database, alice):
    timeline = strand_photo(database, alice)
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor(), is_permanent=True)
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)
    assert not database.rows("SELECT 1 FROM account")
    assert not list_missing(database, timeline)


@pytest.mark.parametrize("claimed_by", ["", "app"])
def test_file_taken_down_on_either_timeline_is_not_missing(database, alice, claimed_by):
    before_takedown = strand_photo(database, alice, claimed_by=claimed_by)
    file_id = store(database, alice, "photo", claimed_by=claimed_by)
    database.run(takedowns.set_blocked, alice.account_id, "link", [takedowns.TakedownContent(SIZE, DIGEST)])
    after_takedown = back_up(database)
    purge(database, alice, file_id)
    assert not list_missing(database, before_takedown)
    database.run(takedowns.set_blocked, alice.account_id, "link", [])
    assert not list_missing(database, after_takedown)


def test_file_is_recovered_once_even_if_owner_deletes_the_copy(database, alice):
    timeline = strand_photo(database, alice)
    copy_id = recover(database, alice, timeline)
    with pytest.raises(NameTaken):
        recover(database, alice, timeline, "by another gateway")
    purge(database, alice, copy_id)
    database.sql("DELETE FROM event")
    assert not list_missing(database, timeline)


@pytest.mark.parametrize("trashed", ["Recovered", "photos"])
def test_recovery_fails_before_copying_content_if_owner_trashed_its_folder(database, alice, trashed):
    with open_state(strand_photo(database, alice)) as theirs:
        (file,) = (file for owner in theirs.owners() for file in theirs.iter_files(owner))
        original, origin = theirs.describe_entry(file.entry), theirs.get_origin(file.entry.version_id)
    path = [*(PathPart(name, name, is_hidden=None, is_foreign=False) for name in ("photos", "not created")), original]
    ids = {"Recovered": database.mkdir(alice, "Recovered")}
    ids["photos"] = database.mkdir(alice, "photos", ids["Recovered"])
    existing_ids = {alice.root_id: ids["Recovered"], "photos": ids["photos"]}
    destination = recovered_files.FileDestination(file, origin, path, alice, "boss", LIMITS, existing_ids)
    database.run(changes.trash, alice, ids[trashed])
    with pytest.raises(Missing):
        database.begin(alice, original.name, SIZE, parent_id=destination.find_nearest_folder())


def test_file_and_folder_hidden_after_timelines_split_are_recovered_hidden(database, alice):
    store(database, alice, "photo")
    folder = PathPart(database.mkdir(alice, "folder"), "recovered folder", is_hidden=None, is_foreign=False)
    timeline = back_up(database)
    database.sql("UPDATE entry SET is_hidden = TRUE WHERE parent_id IS NOT NULL")
    recover(database, alice, timeline)
    database.run(recovered_files.create_folder, alice, alice.root_id, folder, LIMITS)
    hidden = {name for (name,) in database.rows("SELECT name FROM entry WHERE is_hidden")}
    assert hidden == {"photo", "folder", "recovered", "recovered folder"}


@pytest.mark.parametrize("is_hidden_by_owner", [False, True])
def test_recovered_photo_from_file_request_keeps_mark_unless_owner_hid_it_since(database, alice, is_hidden_by_owner):
    file_id = store(database, alice, "photo")
    database.sql("UPDATE entry SET is_hidden = TRUE WHERE name = 'photo'")
    database.sql("UPDATE version SET is_hidden_on_arrival = TRUE")
    timeline = back_up(database)
    if is_hidden_by_owner:
        database.run(hidden_photos.set_hidden, alice, [file_id], is_hidden=True)
    copy_id = recover(database, alice, timeline)
    query = f"SELECT is_hidden_on_arrival FROM version WHERE entry_id = '{copy_id}'"
    assert database.rows(query) == [(not is_hidden_by_owner,)]


@pytest.mark.parametrize("is_erased", [False, True])
def test_recovered_file_stays_foreign_and_names_its_author_unless_erased(database, alice, bob, is_erased):
    file_id = store(database, alice, "photo")
    database.sql(f"UPDATE version SET is_foreign = TRUE, made_by = '{bob.email}'")
    database.sql("UPDATE entry SET is_foreign = TRUE WHERE name = 'photo'")
    timeline = back_up(database)
    purge(database, alice, file_id)
    if is_erased:
        database.run(account_admin.remove, bob.email, bob.email, "boss", visitor(), is_permanent=True)
    recover(database, alice, timeline)
    query = "SELECT entry.is_foreign, version.is_foreign, version.made_by FROM entry JOIN version USING (version_id)"
    assert database.rows(query) == [(True, True, "removed" if is_erased else bob.email)]


def test_trashed_file_is_missing_only_if_it_was_trashed_before_timelines_split(database, alice):
    file_id = store(database, alice, "photo")
    timeline = back_up(database)
    before_at = database.run(now)
    database.run(changes.trash, alice, file_id)
    assert not list_missing(database, timeline, split_at=before_at)
    assert list_missing(database, timeline, split_at=database.run(now) + 1) == ["photo"]
    with open_state(back_up(database)) as shared:
        assert list_missing(database, timeline, shared) == ["photo"]
        purge(database, alice, file_id)
        assert list_missing(database, timeline, shared) == ["photo"], "the old trash may expire before the recovery"


def test_erased_account_stays_erased_if_other_timeline_has_a_later_revocation(database, alice):
    database.run(account_admin.disable, alice.email, "fraud", "boss", visitor())
    database.sql("UPDATE account SET disabled_at = NULL")
    timeline = strand_photo(database, alice)
    database.run(account_admin.remove, alice.email, alice.email, "boss", visitor(), is_permanent=True)
    database.sweep()
    database.run(closed_accounts.delete_emptied, 10)
    database.sql("UPDATE revocation SET recorded_at = 1")
    database.sql("DELETE FROM event")
    assert not list_missing(database, timeline)

    database.age("erased_account", "erased_at", 2 * DAY_US)
    for retention_days, email_hash in ((3, hash_email(alice.email)), (1, "")):
        database.run(closed_accounts.forget_addresses, retention_days * DAY_US)
        assert database.rows("SELECT email_hash FROM erased_account") == [(email_hash,)]
    assert not list_missing(database, timeline)
