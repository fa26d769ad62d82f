"""The lists of largest files and duplicates show the effect of deleting each file, and one copy of every duplicate is
always kept.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial

import pytest
from blake3 import blake3

from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.errors import LastCopy, Missing, OwnerOnly
from cloudgrpc.gateway.meta.files import changes, copying, duplicates, favourites, files, largest_files, trash
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.photos import captions, hidden_photos, photo_dates
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request
from support.metadata.migrations import run_fill

pytestmark = pytest.mark.quick


@pytest.fixture
def put(database, alice):
    """Return a function that uploads a file with the digest and size of `content`, and returns its ID."""

    def upload(name, content, *, person=alice, claimed_by="", attributes=None, node_id="pool", **options):
        request = upload_request(person, name, len(content), **options)
        if attributes:
            request = replace(request, attributes=attributes)
        upload_id = new_id()
        database.run(upload_start.begin, upload_id, request, [], HOUR, LIMITS)
        if content:
            database.send(upload_id, 0, len(content), on=[node_id])
        digest = f"blake3:{blake3(content.encode()).hexdigest()}"
        return database.run(upload_commit.commit, upload_id, [], digest, 1, KEEP, claimed_by=claimed_by).file_id

    return upload


def read_all_pages(database, read, person, limit, **options):
    items = []
    position = largest_files.START
    while position:
        page, position = database.read(read, person, position, limit, **options)
        items += page
    return items


def largest(database, person, limit=50, *, only_videos=False):
    return read_all_pages(database, largest_files.list_largest, person, limit, only_videos=only_videos)


def duplicate_paths(database, person, limit=50):
    return [[item.path for item in group] for group in read_all_pages(database, duplicates.list_page, person, limit)]


def share(database, owner, entry_id, member, permission="write"):
    database.run(sharing.share, owner, entry_id, member.email, sharing.Terms(permission, None))


def test_largest_files_lists_own_live_files_by_current_size(database, alice, bob, put):
    films = database.mkdir(alice, "films")
    put("wedding.mp4", "x" * 70, parent_id=films, mime_type="Video/MP4")
    put("scan.pdf", "x" * 80)
    put("shrunk.txt", "x" * 99)
    put("shrunk.txt", "x")
    put("empty.txt", "")
    put("theirs.mp4", "x" * 98, person=bob, mime_type="video/mp4")
    database.run(changes.trash, alice, put("deleted", "x" * 97))
    for remove in (changes.trash, changes.purge):
        folder_id = database.mkdir(alice, "gone")
        put("inside", "x" * 96, parent_id=database.mkdir(alice, "deeper", folder_id))
        database.run(remove, alice, folder_id)

    assert [item.path for item in largest(database, alice)] == ["/scan.pdf", "/films/wedding.mp4", "/shrunk.txt"]
    assert [item.path for item in largest(database, alice, only_videos=True)] == ["/films/wedding.mp4"]


def test_largest_files_pages_list_same_size_files_once_each(database, alice, put):
    file_ids = [put(f"{number}", "x" * size) for number, size in enumerate((9, 5, 5, 5, 5, 5, 3))]
    listed = largest(database, alice, limit=2)
    assert sorted(item.file.file_id for item in listed) == sorted(file_ids)
    assert [item.file.size_bytes for item in listed] == [9, 5, 5, 5, 5, 5, 3]


def test_reported_freed_bytes_match_what_emptying_trash_frees(database, alice, put):
    for size in range(1, KEEP + 3):
        edited_id = put("edited", "x" * size)
    database.run(copying.copy, alice, edited_id, CopyTarget("", "copy with the same chunks"), LIMITS, KEEP)

    for item in largest(database, alice):
        used_bytes, _ = database.used(alice.account_id)
        database.run(changes.trash, alice, item.file.file_id)
        database.run(trash.empty, alice, database.run(trash.get_last_trashed_at, alice), 10)
        assert used_bytes - database.used(alice.account_id)[0] == item.freed_bytes
    assert database.used(alice.account_id) == (0, 0)


def test_largest_files_lists_file_for_drive_owner_not_uploader(database, alice, bob, put):
    folder_id = database.mkdir(alice, "common")
    share(database, alice, folder_id, bob)
    file_id = put("from bob", "abc", person=bob, parent_id=folder_id)
    database.run(copying.copy, bob, file_id, CopyTarget("", "own copy"), LIMITS, KEEP)
    assert [item.path for item in largest(database, alice)] == ["/common/from bob"]
    assert [item.path for item in largest(database, bob)] == ["/own copy"]


@pytest.mark.both_databases
def test_largest_files_includes_files_from_earlier_release_after_upgrade(database, alice, put):
    put("old", "abc")
    database.sql("UPDATE version SET owner_id = ''")
    run_fill(database, "0020_selling")
    assert [item.path for item in largest(database, alice)] == ["/old"]


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 50])
def test_duplicates_include_only_live_files_with_verified_identical_content(database, alice, bob, put, limit):
    original_id = put("a", "large one")
    put("b", "large one")
    database.run(copying.copy, alice, original_id, CopyTarget("", "c"), LIMITS, KEEP)
    put("same size", "large two")
    put("theirs", "large one", person=bob)
    put("only claimed", "large one", claimed_by="an access key")
    put("was equal", "large one")
    put("was equal", "no more")
    database.run(changes.trash, alice, put("deleted", "large one"))
    for name in ("x", "y"):
        put(name, "small")
        put(f"empty {name}", "")
        put(f"link {name}", "target", attributes=FileAttributes(link_target="target"))
        damaged_id = put(f"damaged {name}", f"key {name}")
        database.sql(f"UPDATE version SET digest = 'sealed:AAAA' WHERE entry_id = '{damaged_id}'")

    assert duplicate_paths(database, alice, limit) == [["/a", "/b", "/c"], ["/x", "/y"]]


@pytest.mark.lengthy
def test_duplicates_are_found_when_same_size_files_span_several_pages(database, alice, put):
    put("larger", "raw 0000 and more")
    put("larger again", "raw 0000 and more")
    raws = database.mkdir(alice, "raws")
    for number in range(duplicates.MAX_VERSIONS_PER_PAGE // 20):
        put(f"{number}", f"raw {number:04}", parent_id=raws, attributes=FileAttributes(modified_ns=number))
    # Create enough versions of the same size to fill a page. Copying is faster than uploading that many files, and
    # trashing the copies keeps them from being reported as duplicates.
    for _ in range(20):
        copy_id = database.run(copying.copy, alice, raws, CopyTarget("", "copy"), LIMITS, KEEP).entry_id
        database.run(changes.trash, alice, copy_id)
    for name, modified_ns in (("first", -1), ("last", 1000)):
        put(name, f"{name:8}", attributes=FileAttributes(modified_ns=modified_ns))
        put(f"{name} again", f"{name:8}", attributes=FileAttributes(modified_ns=modified_ns))
    put("smaller", "s")
    put("smaller again", "s")

    names = ("larger", "first", "last", "smaller")
    assert duplicate_paths(database, alice) == [[f"/{name}", f"/{name} again"] for name in names]


@pytest.mark.parametrize("use", ["share", "star", "older version"])
def test_duplicate_in_use_is_listed_before_older_duplicate(database, alice, bob, put, use):
    put("older", "equal")
    folder_id = database.mkdir(alice, "folder")
    if use == "older version":
        put("used", "a draft", parent_id=folder_id)
    used_id = put("used", "equal", parent_id=folder_id)
    if use == "share":
        share(database, alice, folder_id, bob, "read")
    if use == "star":
        database.run(favourites.mark, alice, used_id, is_favourite=True)
    assert duplicate_paths(database, alice) == [["/folder/used", "/older"]]


@pytest.mark.both_databases
def test_concurrent_deletion_of_both_duplicates_rejects_one(database, alice, put):
    first_id = put("one", "equal")
    other_id = put("other", "equal")
    outcomes = database.race(
        [partial(duplicates.trash, alice, first_id, other_id), partial(duplicates.trash, alice, other_id, first_id)]
    )
    assert sorted(type(outcome).__name__ for outcome in outcomes) == ["LastCopy", "LeftBehind"]
    assert len(largest(database, alice)) == 1


def test_duplicate_deletion_is_rejected_while_kept_file_is_on_offline_node(database, alice, put):
    database.add_node("box")
    readable_id = put("readable", "equal")
    offline_id = put("offline", "equal", node_id="box")
    database.set_offline("box")
    with pytest.raises(LastCopy):
        database.run(duplicates.trash, alice, readable_id, offline_id)
    database.run(duplicates.trash, alice, offline_id, readable_id)


def test_duplicate_deletion_is_rejected_unless_kept_file_can_replace_it(database, alice, bob, put):
    file_id = put("file", "equal")
    overwritten_id = put("overwritten", "equal")
    put("overwritten", "other")
    folder_id = database.mkdir(alice, "deleted folder")
    in_deleted_folder_id = put("inside", "equal", parent_id=folder_id)
    database.run(changes.trash, alice, folder_id)
    lost_id = put("lost", "equal")
    database.mark_copy_bad(database.chunks_of(lost_id)[0], "pool")
    theirs_id = put("theirs", "equal", person=bob)
    share(database, bob, theirs_id, alice)
    claimed_id = put("claimed", "equal", claimed_by="an access key")
    claimed_too_id = put("claimed too", "other", claimed_by="an access key")

    for kept_id in (file_id, overwritten_id, in_deleted_folder_id, lost_id, theirs_id, claimed_id, alice.root_id):
        with pytest.raises(LastCopy):
            database.run(duplicates.trash, alice, file_id, kept_id)
    with pytest.raises(LastCopy):
        database.run(duplicates.trash, alice, claimed_too_id, claimed_id)
    with pytest.raises(OwnerOnly):
        database.run(duplicates.trash, alice, theirs_id, file_id)
    with pytest.raises(Missing):
        database.run(duplicates.trash, bob, file_id, theirs_id)

    database.run(duplicates.trash, alice, lost_id, file_id)
    assert [item.name for item in database.read(trash.list_page, alice, None, 9)[0]] == ["lost", "deleted folder"]


def test_duplicates_in_editable_shares_or_hidden_folders_are_listed_last(database, alice, bob, put):
    folders = {name: database.mkdir(alice, name) for name in ("common", "sent", "own")}
    for folder_id in folders.values():
        put("a.jpg", "equal", parent_id=folder_id)
    share(database, alice, folders["common"], bob)
    put(".nomedia", "", parent_id=folders["sent"])
    assert duplicate_paths(database, alice) == [["/own/a.jpg", "/sent/a.jpg", "/common/a.jpg"]]


def test_kept_duplicate_inherits_date_favourite_hidden_flag_and_albums(database, alice, put):
    kept_id = put("kept.jpg", "equal")
    folder_id = database.mkdir(alice, "scans")
    scan_id = put("scan.jpg", "equal", parent_id=folder_id)
    database.run(photo_dates.override_date, alice, scan_id, 5 * 10**14)
    database.run(favourites.mark, alice, scan_id, is_favourite=True)
    database.run(hidden_photos.set_hidden, alice, [scan_id], is_hidden=True)
    file_album = database.run(albums.create, alice, "1985", [scan_id, put("later.jpg", "other")])
    folder_album = database.run(albums.create, alice, "All scans", [folder_id])

    database.run(duplicates.trash, alice, scan_id, kept_id)
    kept = database.read(files.resolve, alice, kept_id, []).entry
    assert (kept.media.taken_at, kept.is_favourite, kept.is_hidden) == (5 * 10**14, True, True)
    for album, paths in ((file_album, ["/kept.jpg", "/later.jpg"]), (folder_album, ["/scans", "/kept.jpg"])):
        members, _ = database.read(albums.list_members, alice, album.album_id, 0, 9)
        assert [item.path for item in members.values()] == paths


def test_duplicate_live_photo_is_listed_and_deleted_as_a_unit(database, alice, put):
    folders = {name: database.mkdir(alice, name) for name in "abc"}
    # The oldest picture and the oldest video are in different folders.
    stills = {name: put("20240315.HEIC", "still", parent_id=folders[name]) for name in "abc"}
    videos = {name: put("20240315.MOV", "motion", parent_id=folders[name]) for name in "ba"}
    database.sql("UPDATE media SET is_motion = TRUE WHERE kind = 'video'")
    assert duplicate_paths(database, alice) == [["/a/20240315.HEIC", "/b/20240315.HEIC"]]
    for file_id, kept_id in ((videos["a"], videos["b"]), (stills["a"], stills["c"])):
        with pytest.raises(LastCopy):
            database.run(duplicates.trash, alice, file_id, kept_id)

    database.run(photo_dates.override_date, alice, stills["b"], 5 * 10**14)
    database.run(duplicates.trash, alice, stills["b"], stills["a"])
    remaining = {item.path: item.file.media.taken_at == 5 * 10**14 for item in largest(database, alice)}
    assert remaining == {"/a/20240315.HEIC": True, "/a/20240315.MOV": True, "/c/20240315.HEIC": False}


def test_duplicate_with_private_caption_is_preferred_and_captions_are_merged(database, alice, bob, put):
    folder_id = database.mkdir(alice, "common")
    share(database, alice, folder_id, bob, "read")
    shared_id = put("a.jpg", "equal", parent_id=folder_id)
    private_id = put("a.jpg", "equal")
    written = {shared_id: Caption("Kribi", ("Ada", "Ben")), private_id: Caption("A bad day", ("Ada",))}
    database.run(captions.store, alice, written, keeps_existing=False)
    assert duplicate_paths(database, alice) == [["/a.jpg", "/common/a.jpg"]]
    database.run(duplicates.trash, alice, shared_id, private_id)
    assert database.read(captions.get_for_file, private_id) == Caption("A bad day\nKribi", ("Ada", "Ben"))


def test_caption_stays_with_trashed_duplicate_if_more_people_can_see_the_kept_file(database, alice, bob, put):
    folder_id = database.mkdir(alice, "common")
    share(database, alice, folder_id, bob, "read")
    shared_id, beside_id = (put(name, "equal", parent_id=folder_id) for name in ("a.jpg", "b.jpg"))
    private_id = put("a.jpg", "equal")
    written = {private_id: Caption("A bad day", ("Ada",)), beside_id: Caption("Kribi")}
    database.run(captions.store, alice, written, keeps_existing=False)
    assert database.run(duplicates.trash, alice, private_id, shared_id).caption
    assert not database.run(duplicates.trash, alice, beside_id, shared_id).caption
    assert database.read(captions.get_for_file, shared_id) == Caption("Kribi")
    assert database.read(captions.get_for_file, private_id) == written[private_id]


def test_sidecar_files_are_not_duplicates_or_counted_as_folder_entries(database, alice, put):
    for name in "ab":
        folder_id = database.mkdir(alice, name)
        put("1.jpg", "photo", parent_id=folder_id)
        put("1.XMP", "her edits", parent_id=folder_id)
    (group,) = read_all_pages(database, duplicates.list_page, alice, 9)
    assert [(item.path, item.folder_entry_count) for item in group] == [("/a/1.jpg", 1), ("/b/1.jpg", 1)]


def test_duplicate_is_needed_by_members_if_starred_or_kept_file_is_outside_share(database, alice, bob, put):
    photos_id, other_id = (database.mkdir(alice, name) for name in ("Photos", "other"))
    for folder_id in (photos_id, other_id):
        share(database, alice, folder_id, bob, "read")
    file_ids = [put(name, "equal", parent_id=photos_id) for name in "abc"]
    put("d", "equal", parent_id=other_id)
    database.run(favourites.mark, bob, file_ids[2], is_favourite=True)
    (group,) = read_all_pages(database, duplicates.list_page, alice, 9)
    assert [item.file.name for item in group if item.is_needed_by_members] == ["c", "d"]


def test_files_on_offline_node_are_not_offered_as_duplicates(database, alice, put):
    for name in "ab":
        put(name, "same")
    database.set_offline("pool")
    assert not duplicate_paths(database, alice)


def test_damaged_file_is_not_offered_as_duplicate(database, alice, put):
    damaged_id, *_ = (put(name, "same") for name in "abc")
    database.mark_copy_bad(*database.chunks_of(damaged_id), "pool")
    assert duplicate_paths(database, alice) == [["/b", "/c"]]
