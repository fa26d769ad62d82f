"""Test that hidden photos are left out of every photo list for every user, and appear in the hidden list instead."""

from __future__ import annotations

import asyncio
import json
from datetime import date

import pytest

from cloudgrpc.actions.photos.hiding import Hiding
from cloudgrpc.core.photos import dates, takeout
from cloudgrpc.core.units import micros_of
from cloudgrpc.errors import InvalidField, OwnerOnly
from cloudgrpc.meta import schema, schema_steps
from cloudgrpc.meta.accounts import exports
from cloudgrpc.meta.files import changes, copying, files, searching, trash
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.photos import dating, hiding, on_this_day, timeline
from cloudgrpc.meta.photos.imported_marks import ImportedMarks
from cloudgrpc.meta.photos.timeline import PhotoFilter
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import KEEP, LIMITS

pytestmark = pytest.mark.quick

IN_1987 = micros_of("1987-05-01T12:00:00Z", "")
IN_2019 = micros_of("2019-05-01T12:00:00Z", "")


def shown(database, person, folder_id=""):
    """Return the paths in a timeline, and check that the monthly counts add up to the same number."""
    wanted = PhotoFilter(folder_id, joins_live_photos=True)
    found, _ = database.read(timeline.page, person, wanted, None, 100)
    assert sum(count for _, count in database.read(timeline.months, person, wanted)) == len(found)
    return sorted(one.path for one in found)


def listed_as_hidden(database, person):
    return sorted(one.path for one in database.read(hiding.page, person, None, 100).found)


def file_of(database, person, file_id):
    return database.read(files.resolve, person, file_id, []).entry


def test_hidden_photos_and_folders_leave_all_lists_until_they_are_shown(database, alice):
    private = database.mkdir(alice, "private")
    inner = database.put(alice, "IMG_20200315.jpg", 1, parent_id=database.mkdir(alice, "deep", private))
    single = database.put(alice, "IMG_20210315.jpg", 1)
    deleted = database.put(alice, "deleted_20210316.jpg", 1)
    database.put(alice, "IMG_20210317.jpg", 1)
    database.run(hiding.mark, alice, [private, inner, single, deleted], is_hidden=True)
    database.run(changes.trash, alice, deleted)
    database.put(alice, "IMG_20210315.jpg", 2)

    assert shown(database, alice) == ["/IMG_20210317.jpg"]
    assert [one.path for one in database.read(searching.recent, alice, None, 9)[0]] == ["/IMG_20210317.jpg"]
    assert database.read(on_this_day.earlier_days, alice, date(2025, 3, 15)) == []
    assert listed_as_hidden(database, alice) == ["/IMG_20210315.jpg", "/private"]

    assert database.run(hiding.mark, alice, [inner, single], is_hidden=False) == [inner]
    database.run(hiding.mark, alice, [private], is_hidden=False)
    assert (len(shown(database, alice)), listed_as_hidden(database, alice)) == (3, [])


def test_thumbnails_nomedia_and_screenshots_are_hidden_unless_the_owner_shows_them(database, alice, bob):
    folders = {name: database.mkdir(alice, name) for name in (".thumbnails", "@eaDir", "Screenshots", "Sent")}
    for folder_id in folders.values():
        database.put(alice, "a.jpg", 1, parent_id=folder_id)
    marker = database.put(alice, ".nomedia", parent_id=folders["Sent"])
    database.put(alice, ".nomedia")
    assert shown(database, alice) == ["/Screenshots/a.jpg"]

    database.run(hiding.choose_for_screenshots, alice, is_hidden=True)
    for name in ("Screen Shot 1.png", "Capture d\u2019écran 1.png"):
        database.put(alice, name, 1)
    wanted = database.put(alice, "Screenshot_1.png", 1)
    database.put(bob, "Screenshot_1.png", 1)
    assert (shown(database, alice), len(listed_as_hidden(database, alice))) == ([], 7)
    assert shown(database, bob) == ["/Screenshot_1.png"]

    database.run(changes.trash, alice, marker)
    database.run(hiding.mark, alice, [wanted, folders["@eaDir"]], is_hidden=False)
    assert shown(database, alice) == ["/@eaDir/a.jpg", "/Screenshot_1.png", "/Sent/a.jpg"]


def test_member_cannot_hide_owners_photos_in_thumbnail_folder(database, alice, bob):
    shared_id = database.mkdir(alice, "team")
    database.run(sharing.share, alice, shared_id, bob.email, sharing.Terms("write", None))
    trip_id, cache_id = (database.mkdir(alice, name, shared_id) for name in ("trip", "@eaDir"))
    for folder_id in (trip_id, cache_id):
        database.put(alice, "a.jpg", 1, parent_id=folder_id)
    photo_id = database.put(alice, "b.jpg", 1, parent_id=shared_id)

    database.run(changes.move, bob, trip_id, changes.Move(None, ".thumbnails"), LIMITS)
    database.run(changes.move, bob, photo_id, changes.Move(database.mkdir(bob, ".thumbs", shared_id), ""), LIMITS)
    # The owner's own thumbnails stay hidden when a member only moves them.
    database.run(changes.move, bob, cache_id, changes.Move(trip_id, ""), LIMITS)
    assert shown(database, alice) == ["/team/.thumbnails/a.jpg", "/team/.thumbs/b.jpg"]


def test_a_mark_holds_for_members_and_copies_and_only_the_owner_changes_it(database, alice, bob):
    folder_id = database.mkdir(alice, "Photos")
    photo_id = database.put(alice, "a.jpg", 1, parent_id=folder_id)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    database.run(hiding.mark, alice, [photo_id], is_hidden=True)
    for entry_id, name in ((folder_id, "Copy"), (photo_id, "copy.jpg")):
        database.run(copying.copy, alice, entry_id, CopyTo("", name), LIMITS, KEEP)

    assert shown(database, alice) == shown(database, bob, folder_id) == []
    assert [file_of(database, person, photo_id).is_hidden for person in (alice, bob)] == [True, False]
    with pytest.raises(OwnerOnly):
        database.run(hiding.mark, bob, [photo_id], is_hidden=False)
    with pytest.raises(InvalidField):
        database.run(hiding.mark, alice, [alice.root_id], is_hidden=True)


@pytest.mark.parametrize("field", ["archived", "inLockedFolder"])
def test_a_side_file_hides_its_photo_however_it_was_uploaded(database, alice, field):
    database.put(alice, "a.jpg", 1)
    side = file_of(database, alice, database.put(alice, "a.jpg.json", 1))
    facts = takeout.facts_in(json.dumps({"photoTakenTime": {"timestamp": "1500000000"}, field: True}).encode())
    database.run(dating.note_side_file, side.version_id, alice.account_id, facts)
    assert shown(database, alice) == database.read(searching.recent, alice, None, 9)[0] == []


def test_an_import_marks_stored_photos_but_keeps_what_the_owner_chose(database, alice, bob):
    plain, chosen = (database.put(alice, name, 1) for name in ("plain.jpg", "chosen.jpg"))
    theirs = database.put(bob, "theirs.jpg", 1)
    database.run(dating.correct, alice, chosen, IN_1987)
    database.run(hiding.mark, alice, [chosen], is_hidden=False)
    marks = [ImportedMarks(one, IN_2019, is_hidden=True, is_favourite=True) for one in (plain, chosen, theirs)]
    assert asyncio.run(Hiding(database.database).import_marks(alice, marks)).missing_ids == [theirs]

    assert (shown(database, alice), shown(database, bob)) == (["/chosen.jpg"], ["/theirs.jpg"])
    imported = file_of(database, alice, plain)
    assert (dates.text(imported.media.taken_at)[:7], imported.is_favourite) == ("2019-05", True)
    exported = {row["file_id"]: row for row in database.read(exports.versions, alice, None, 9)[0]}
    assert (exported[chosen]["taken_at"], exported[chosen]["is_date_corrected"]) == ("1987-05-01T12:00:00", True)


def test_side_files_that_an_earlier_release_has_read_are_read_again(database, alice):
    side = file_of(database, alice, database.put(alice, "a.jpg.json", 1))
    database.run(dating.note_side_file, side.version_id, alice.account_id, takeout.SideFacts(IN_2019))
    database.run(schema.fill_restored, [step for step in schema_steps.known() if step < "0021"])
    database.run(schema.fill_derived)
    assert database.rows("SELECT subject FROM job") == [(side.version_id,)]


def test_a_restored_photo_stays_hidden_if_its_hidden_folder_is_in_the_trash(database, alice):
    for name in ("private", "plain"):
        folder_id = database.mkdir(alice, name)
        photo_id = database.put(alice, f"{name}.jpg", 1, parent_id=folder_id)
        database.run(hiding.mark, alice, [folder_id], is_hidden=name == "private")
        for entry_id in (photo_id, folder_id):
            database.run(changes.trash, alice, entry_id)
        database.run(trash.restore, alice, photo_id, trash.RestoreTarget(None, resolves_conflicts=True), LIMITS)
    assert shown(database, alice) == ["/plain.jpg"]
