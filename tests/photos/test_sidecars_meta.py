"""Only the owner's own sidecar files affect photos, and only the photos that they clearly belong to."""

from __future__ import annotations

import pytest

from cloudgrpc.core.photos import takeout
from cloudgrpc.core.photos.takeout import SidecarMetadata
from cloudgrpc.gateway.meta.files import changes, copying, file_search, folder_lists, trash
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.links import links, visits
from cloudgrpc.gateway.meta.photos import companion_sidecars, photo_dates, sidecar_files, sidecar_matching
from cloudgrpc.gateway.meta.sharing import sharing
from links.test_visits_meta import POLICY
from photos.test_hidden_photos_meta import IN_2019, read_entry, shown
from support.metadata.meta_database import KEEP, LIMITS, put_file

pytestmark = pytest.mark.quick

ARCHIVED = SidecarMetadata(IN_2019, hides_photo=True)
LONG = "Screenshot_2023-07-04-18-30-12-345_com.whatsap"
NAMES = ["a.jpg.json", "a.json", ".nomedia"]


@pytest.fixture
def folder(database, alice, bob):
    """Return a folder that Bob can edit, containing one of Alice's photos."""
    folder_id = database.mkdir(alice, "Trip")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    database.put(alice, "a.jpg", 1, parent_id=folder_id)
    return folder_id


def read_sidecars(database, owner, facts=ARCHIVED):
    """Do the background work: date every photo, and read the queued sidecar files, which all contain `facts`."""
    for (version_id,) in database.rows("SELECT version_id FROM media"):
        database.run(photo_dates.refresh_date, version_id)
    for (version_id,) in database.rows("SELECT version_id FROM side_file WHERE NOT is_read"):
        database.run(photo_dates.record_sidecar, version_id, owner.account_id, facts)


def send_as_visitor(database, owner, folder_id, name):
    subject = links.LinkTarget(entry_id=folder_id)
    link = database.run(links.create, owner, subject, {"access": "drop"}, POLICY, digest="digest", sealed_token="")
    guest = database.read(visits.find, "digest").guest
    upload_id = database.begin(guest, name, 1, parent_id=folder_id, link_id=link.link_id)
    database.send(upload_id, 0, 1)
    return database.commit(upload_id).file_id


def listed(database, person, folder_id):
    page = database.read(
        folder_lists.list_page, person, folder_id, with_trash=False, after=None, limit=9, with_side_files=False
    )
    return [file.name for file in page.files]


def dated_by_sidecar(database):
    return [
        name
        for (name,) in database.rows("SELECT name FROM media JOIN entry USING (version_id) WHERE dated_by = 'side'")
    ]


@pytest.mark.lengthy
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("route", ["link", "upload", "copy", "rename", "move", "restore"])
def test_other_peoples_sidecar_changes_no_photo_and_stays_visible(database, alice, bob, folder, route, name):
    match route:
        case "link":
            file_id = send_as_visitor(database, alice, folder, name)
        case "upload":
            file_id = database.put(bob, name, 1, parent_id=folder)
        case "copy":
            file_id = database.run(
                copying.copy, bob, database.put(bob, name, 1), CopyTarget(folder), LIMITS, KEEP
            ).entry_id
        case "rename":
            file_id = database.put(alice, "other.jpg.json", 1, parent_id=folder)
            database.run(changes.move, bob, file_id, MoveTarget(None, name), LIMITS)
        case "move":
            file_id = database.put(alice, name, 1, parent_id=database.mkdir(alice, "Private", folder))
            database.run(changes.move, bob, file_id, MoveTarget(folder), LIMITS)
        case "restore":
            file_id = database.put(alice, name, 1, parent_id=database.mkdir(alice, "Private", folder))
            database.run(changes.trash, bob, file_id)
            database.run(trash.restore, bob, file_id, trash.RestoreTarget(folder, reveals=True), LIMITS)
    read_sidecars(database, alice)

    assert (shown(database, alice), dated_by_sidecar(database)) == (["/Trip/a.jpg"], [])
    assert name in listed(database, alice, folder)
    assert f"/Trip/{name}" in [one.path for one in database.read(file_search.list_recent, alice, None, 9)[0]]
    withheld_from_links = database.read(sidecar_files.find_ids, [read_entry(database, alice, file_id)])
    assert bool(withheld_from_links) == name.endswith(".json")


@pytest.mark.parametrize("name", NAMES)
def test_owners_sidecar_hides_photo_even_after_member_restores_it(database, alice, bob, folder, name):
    file_id = database.put(alice, name, 1, parent_id=folder)
    database.run(changes.trash, bob, file_id)
    database.run(trash.restore, bob, file_id, trash.RestoreTarget(None), LIMITS)
    read_sidecars(database, alice)
    assert shown(database, alice) == []
    assert (name in listed(database, alice, folder)) == (name == ".nomedia")


def test_sidecar_overwritten_by_member_counts_again_once_owner_overwrites_it(database, alice, bob, folder):
    for person in (alice, bob):
        database.put(person, "a.jpg.json", 1, parent_id=folder)
    read_sidecars(database, alice)
    assert (shown(database, alice), listed(database, alice, folder)) == (["/Trip/a.jpg"], ["a.jpg", "a.jpg.json"])

    database.put(alice, "a.jpg.json", 1, parent_id=folder)
    read_sidecars(database, alice)
    assert (shown(database, alice), dated_by_sidecar(database)) == ([], ["a.jpg"])


def test_member_overwriting_owners_nomedia_reveals_nothing(database, alice, bob, folder):
    for person in (alice, bob):
        database.put(person, ".nomedia", 1, parent_id=folder)
    assert shown(database, alice) == []


def test_nomedia_counts_again_once_owner_renames_it_back(database, alice, bob, folder):
    file_id = database.put(alice, ".nomedia", parent_id=folder)
    database.run(changes.move, bob, file_id, MoveTarget(None, "other"), LIMITS)
    database.run(changes.move, alice, file_id, MoveTarget(None, ".nomedia"), LIMITS)
    assert shown(database, alice) == []


@pytest.mark.lengthy
@pytest.mark.parametrize("name", NAMES)
def test_visitors_sidecar_stays_foreign_when_owner_copies_or_moves_it(database, alice, folder, name):
    file_id = send_as_visitor(database, alice, folder, name)
    database.run(copying.copy, alice, folder, CopyTarget("", "Copy"), LIMITS, KEEP)
    copied_to, moved_to = (database.mkdir(alice, one) for one in ("Copied", "Moved"))
    for folder_id in (copied_to, moved_to):
        database.put(alice, "a.jpg", 1, parent_id=folder_id)
    database.run(copying.copy, alice, file_id, CopyTarget(copied_to), LIMITS, KEEP)
    database.run(changes.move, alice, file_id, MoveTarget(moved_to), LIMITS)
    read_sidecars(database, alice)
    assert len(shown(database, alice)) == 4


def test_edited_copies_are_hidden_unless_they_have_their_own_sidecar(database, alice):
    for name in ("a.jpg", "a-modificato.jpg", "a-animation.gif", "a-0001.jpg", "a-beach.jpg"):
        database.put(alice, name, 1)
    sidecars = {"a.jpg.json": ARCHIVED, "a-beach.jpg.json": SidecarMetadata(IN_2019)}
    version_ids = {name: read_entry(database, alice, database.put(alice, name, 1)).version_id for name in sidecars}
    for name, facts in sidecars.items():
        database.run(photo_dates.record_sidecar, version_ids[name], alice.account_id, facts)
    assert shown(database, alice) == ["/a-0001.jpg", "/a-beach.jpg"]


@pytest.mark.parametrize(("endings", "is_hidden"), [(["p1.jpg", "p1-edited.jpg"], True), (["p1.jpg", "p2.jpg"], False)])
def test_truncated_sidecar_name_applies_only_if_unambiguous(database, alice, endings, is_hidden):
    for ending in endings:
        database.put(alice, LONG + ending, 1)
    database.put(alice, f"{LONG}.json", 1)
    read_sidecars(database, alice)
    assert (len(shown(database, alice)), len(dated_by_sidecar(database))) == ((0, 2) if is_hidden else (2, 0))


@pytest.mark.lengthy
def test_sidecar_matching_reads_bounded_number_of_similar_names(database, alice):
    names = [f"{LONG}p{number:03}.jpg" for number in range(sidecar_matching.MAX_NEIGHBOURS + 20)]
    database.run(lambda: [put_file(alice, name, 1) for name in names])
    assert (
        len(database.read(sidecar_matching.find_matching_photos, alice.root_id, f"{LONG}.json"))
        == sidecar_matching.MAX_NEIGHBOURS
    )

    for name in (f"{LONG}.json", f"{names[-1]}.json"):
        version_id = read_entry(database, alice, database.put(alice, name, 1)).version_id
        database.run(photo_dates.record_sidecar, version_id, alice.account_id, ARCHIVED)
    assert dated_by_sidecar(database) == names[-1:]


def test_oversized_sidecar_is_listed_and_reported(database, alice, folder):
    database.put(alice, "a.jpg.json", takeout.MAX_BYTES + 1, parent_id=folder)
    assert (listed(database, alice, folder), database.events("sidecar.too_large")) == (["a.jpg", "a.jpg.json"], 1)


def test_companion_sidecars_are_the_hidden_files_of_a_photo_in_a_readable_folder(database, alice, bob):
    folder_id = database.mkdir(alice, "Trip")
    names = ["a.jpg", "a-edited.jpg", "a.cr2", "a.jpg.json", "a.xmp", "a.json", "b.jpg", "b.jpg.xmp"]
    ids = {name: database.put(alice, name, 1, parent_id=folder_id) for name in names}
    found = database.read(companion_sidecars.find, alice, [ids["a.jpg"]])
    assert {sidecar.file.name: set(sidecar.photo_ids) for sidecar in found} == {
        "a.jpg.json": {ids["a.jpg"], ids["a-edited.jpg"]},
        "a.xmp": {ids["a.jpg"], ids["a.cr2"]},
    }
    database.run(sharing.share, alice, ids["a.jpg"], bob.email, sharing.Terms("read", None))
    assert database.read(companion_sidecars.find, bob, [ids["a.jpg"]]) == []
