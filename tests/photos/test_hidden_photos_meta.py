"""Test that hidden photos are left out of every photo list for every user, and appear in the hidden list instead."""

from __future__ import annotations

import asyncio
import json
from datetime import date

import pytest

from cloudgrpc.core.photos import dates, takeout
from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.core.units import parse_timestamp_us
from cloudgrpc.errors import InvalidField, OwnerOnly
from cloudgrpc.gateway.actions.photos.hidden_photos import HiddenPhotos
from cloudgrpc.gateway.meta.accounts import exports
from cloudgrpc.gateway.meta.files import changes, copying, favourites, file_search, files, trash
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.photos import captions, hidden_photos, locations, on_this_day, photo_dates, timeline
from cloudgrpc.gateway.meta.photos.imported_metadata import ImportedMetadata
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import KEEP, LIMITS
from support.metadata.migrations import run_fill

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

IN_1987 = parse_timestamp_us("1987-05-01T12:00:00Z", "")
IN_2019 = parse_timestamp_us("2019-05-01T12:00:00Z", "")


def shown(database, person, folder_id=""):
    """Return the paths in a timeline, and check that the monthly counts add up to the same number."""
    photo_filter = PhotoFilter(folder_id, joins_live_photos=True)
    photos, _ = database.read(timeline.list_page, person, photo_filter, None, 100)
    assert sum(count for _, count in database.read(timeline.list_months, person, photo_filter)) == len(photos)
    return sorted(photo.path for photo in photos)


def hidden_paths(database, person):
    return sorted(entry.path for entry in database.read(hidden_photos.list_page, person, None, 100).found)


def read_entry(database, person, file_id):
    return database.read(files.resolve, person, file_id, []).entry


def test_hidden_photos_and_folders_are_left_out_of_all_lists_until_unhidden(database, alice):
    private = database.mkdir(alice, "private")
    inner = database.put(alice, "IMG_20200315.jpg", 1, parent_id=database.mkdir(alice, "deep", private))
    single = database.put(alice, "IMG_20210315.jpg", 1)
    deleted = database.put(alice, "deleted_20210316.jpg", 1)
    database.put(alice, "IMG_20210317.jpg", 1)
    database.run(hidden_photos.set_hidden, alice, [private, inner, single, deleted], is_hidden=True)
    database.run(changes.trash, alice, deleted)
    database.put(alice, "IMG_20210315.jpg", 2)

    assert shown(database, alice) == ["/IMG_20210317.jpg"]
    assert [one.path for one in database.read(file_search.list_recent, alice, None, 9)[0]] == ["/IMG_20210317.jpg"]
    assert database.read(on_this_day.list_earlier_days, alice, date(2025, 3, 15)) == []
    assert hidden_paths(database, alice) == ["/IMG_20210315.jpg", "/private"]

    assert database.run(hidden_photos.set_hidden, alice, [inner, single], is_hidden=False) == [inner]
    database.run(hidden_photos.set_hidden, alice, [private], is_hidden=False)
    assert (len(shown(database, alice)), hidden_paths(database, alice)) == (3, [])


def test_thumbnails_nomedia_and_screenshots_are_hidden_unless_owner_unhides(database, alice, bob):
    folders = {name: database.mkdir(alice, name) for name in (".thumbnails", "@eaDir", "Screenshots", "Sent")}
    for folder_id in folders.values():
        database.put(alice, "a.jpg", 1, parent_id=folder_id)
    marker = database.put(alice, ".nomedia", parent_id=folders["Sent"])
    database.put(alice, ".nomedia")
    assert shown(database, alice) == ["/Screenshots/a.jpg"]

    database.run(hidden_photos.set_screenshots_hidden, alice, is_hidden=True)
    for name in ("Screen Shot 1.png", "Capture d\u2019écran 1.png"):
        database.put(alice, name, 1)
    wanted = database.put(alice, "Screenshot_1.png", 1)
    database.put(bob, "Screenshot_1.png", 1)
    assert (shown(database, alice), len(hidden_paths(database, alice))) == ([], 7)
    assert shown(database, bob) == ["/Screenshot_1.png"]

    database.run(changes.trash, alice, marker)
    database.run(hidden_photos.set_hidden, alice, [wanted, folders["@eaDir"]], is_hidden=False)
    assert shown(database, alice) == ["/@eaDir/a.jpg", "/Screenshot_1.png", "/Sent/a.jpg"]


def test_member_cannot_hide_owners_photos_in_thumbnail_folder(database, alice, bob):
    shared_id = database.mkdir(alice, "team")
    database.run(sharing.share, alice, shared_id, bob.email, sharing.Terms("write", None))
    trip_id, cache_id = (database.mkdir(alice, name, shared_id) for name in ("trip", "@eaDir"))
    for folder_id in (trip_id, cache_id):
        database.put(alice, "a.jpg", 1, parent_id=folder_id)
    photo_id = database.put(alice, "b.jpg", 1, parent_id=shared_id)

    database.run(changes.move, bob, trip_id, changes.MoveTarget(None, ".thumbnails"), LIMITS)
    database.run(changes.move, bob, photo_id, changes.MoveTarget(database.mkdir(bob, ".thumbs", shared_id), ""), LIMITS)
    # The owner's own thumbnails stay hidden when a member only moves them.
    database.run(changes.move, bob, cache_id, changes.MoveTarget(trip_id, ""), LIMITS)
    assert shown(database, alice) == ["/team/.thumbnails/a.jpg", "/team/.thumbs/b.jpg"]


def test_hiding_applies_to_members_and_copies_and_only_owner_can_change_it(database, alice, bob):
    folder_id = database.mkdir(alice, "Photos")
    photo_id = database.put(alice, "a.jpg", 1, parent_id=folder_id)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    database.run(hidden_photos.set_hidden, alice, [photo_id], is_hidden=True)
    for entry_id, name in ((folder_id, "Copy"), (photo_id, "copy.jpg")):
        database.run(copying.copy, alice, entry_id, CopyTarget("", name), LIMITS, KEEP)

    assert shown(database, alice) == shown(database, bob, folder_id) == []
    assert [read_entry(database, person, photo_id).is_hidden for person in (alice, bob)] == [True, False]
    with pytest.raises(OwnerOnly):
        database.run(hidden_photos.set_hidden, bob, [photo_id], is_hidden=False)
    with pytest.raises(InvalidField):
        database.run(hidden_photos.set_hidden, alice, [alice.root_id], is_hidden=True)


@pytest.mark.parametrize("field", ["archived", "inLockedFolder"])
def test_sidecar_hides_archived_or_locked_photo(database, alice, field):
    database.put(alice, "a.jpg", 1)
    sidecar = read_entry(database, alice, database.put(alice, "a.jpg.json", 1))
    facts = takeout.parse_sidecar(json.dumps({"photoTakenTime": {"timestamp": "1500000000"}, field: True}).encode())
    database.run(photo_dates.record_sidecar, sidecar.version_id, alice.account_id, facts)
    assert shown(database, alice) == database.read(file_search.list_recent, alice, None, 9)[0] == []


def test_import_marks_existing_photos_but_keeps_owners_choices(database, alice, bob):
    plain, chosen = (database.put(alice, name, 1) for name in ("plain.jpg", "chosen.jpg"))
    theirs = database.put(bob, "theirs.jpg", 1)
    database.run(photo_dates.override_date, alice, chosen, IN_1987)
    database.run(hidden_photos.set_hidden, alice, [chosen], is_hidden=False)
    marks = [ImportedMetadata(one, IN_2019, is_hidden=True, is_favourite=True) for one in (plain, chosen, theirs)]
    assert asyncio.run(HiddenPhotos(database.database).import_marks(alice, marks)).missing_ids == [theirs]

    assert (shown(database, alice), shown(database, bob)) == (["/chosen.jpg"], ["/theirs.jpg"])
    imported = read_entry(database, alice, plain)
    assert (dates.format_iso(imported.media.taken_at)[:7], imported.is_favourite) == ("2019-05", True)
    exported = {row["file_id"]: row for row in database.read(exports.list_versions, alice, None, 9)[0]}
    assert (exported[chosen]["taken_at"], exported[chosen]["is_date_corrected"]) == ("1987-05-01T12:00:00", True)


@pytest.mark.parametrize("is_edit_shared", [False, True])
def test_edit_inherits_date_star_and_caption_once_unless_more_people_would_see_caption(database, alice, is_edit_shared):
    folder = database.mkdir(alice, "Photos")
    if is_edit_shared:
        database.run(sharing.share, alice, folder, "bob@example.org", sharing.Terms("read", None))
    original, edit = database.put(alice, "a.jpg", 1), database.put(alice, "a-edited.jpg", 2, parent_id=folder)
    database.run(photo_dates.override_date, alice, original, IN_1987)
    database.run(favourites.mark, alice, original, is_favourite=True)
    database.run(captions.store, alice, {original: Caption("Wedding")}, keeps_existing=False)
    marks = [ImportedMetadata(original, IN_2019, is_hidden=True, edit_id=edit), ImportedMetadata(edit, IN_2019)]
    asyncio.run(HiddenPhotos(database.database).import_marks(alice, marks))

    inherited = read_entry(database, alice, edit)
    assert (inherited.media.taken_at, inherited.is_favourite) == (IN_1987, True)
    assert database.read(captions.get_for_file, edit).text == ("" if is_edit_shared else "Wedding")
    database.run(favourites.mark, alice, edit, is_favourite=False)
    asyncio.run(HiddenPhotos(database.database).import_marks(alice, marks))
    assert not read_entry(database, alice, edit).is_favourite


def test_imported_location_survives_reading_a_file_that_has_none(database, alice):
    photo = read_entry(database, alice, database.put(alice, "a.jpg", 1))
    marks = [ImportedMetadata(photo.file_id, location=(4.0, 9.5))]
    asyncio.run(HiddenPhotos(database.database).import_marks(alice, marks))
    database.run(locations.store, photo.version_id, "")
    assert database.read(locations.read, photo.version_id) == (True, (4.0, 9.5))


def test_upgrade_rereads_sidecar_files(database, alice):
    sidecar = read_entry(database, alice, database.put(alice, "a.jpg.json", 1))
    database.run(photo_dates.record_sidecar, sidecar.version_id, alice.account_id, takeout.SidecarMetadata(IN_2019))
    run_fill(database, "0021_lasting")
    database.run(backfills.run)
    assert database.rows("SELECT subject FROM job") == [(sidecar.version_id,)]


def test_restored_photo_stays_hidden_if_its_hidden_folder_is_in_trash(database, alice):
    for name in ("private", "plain"):
        folder_id = database.mkdir(alice, name)
        photo_id = database.put(alice, f"{name}.jpg", 1, parent_id=folder_id)
        database.run(hidden_photos.set_hidden, alice, [folder_id], is_hidden=name == "private")
        for entry_id in (photo_id, folder_id):
            database.run(changes.trash, alice, entry_id)
        database.run(trash.restore, alice, photo_id, trash.RestoreTarget(None, resolves_conflicts=True), LIMITS)
    assert shown(database, alice) == ["/plain.jpg"]


def test_imported_location_is_withheld_from_a_photo_that_others_can_open(database, alice):
    folder = database.mkdir(alice, "Class")
    database.run(sharing.share, alice, folder, "bob@example.org", sharing.Terms("read", None))
    photo = read_entry(database, alice, database.put(alice, "a.jpg", 1, parent_id=folder))
    marks = [ImportedMetadata(photo.file_id, location=(4.0, 9.5))]
    asyncio.run(HiddenPhotos(database.database).import_marks(alice, marks, "Photos"))
    assert database.read(locations.read, photo.version_id)[1] is None
