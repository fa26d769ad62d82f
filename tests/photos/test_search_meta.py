"""Test searching photos by caption, people, kind and date, and that captions stay with their files."""

from __future__ import annotations

import pytest

from cloudgrpc.core.photos import dates, search
from cloudgrpc.core.photos.captions import MAX_TEXT_BYTES, Caption
from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta.accounts import exports
from cloudgrpc.gateway.meta.files import changes, copying, favourites, file_search, tree
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.photos import captions, details, hidden_photos, timeline
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter

pytestmark = pytest.mark.quick

WEDDING = Caption("Fête à l’église", ("Ada Obi", "Noël"))


def set_caption(database, person, file_id, caption=WEDDING, *, keeps_existing=False):
    return database.run(captions.store, person, {file_id: caption}, keeps_existing=keeps_existing)


def search_ids(database, person, *, only_favourites=False, **terms):
    """Return the matching file IDs, fetched one per page, and check that the monthly counts add up."""
    photo_filter = PhotoFilter(only_favourites=only_favourites, search=PhotoSearch(**terms), joins_live_photos=True)
    photos, after = database.read(timeline.list_page, person, photo_filter, None, 1)
    while after:
        page, after = database.read(timeline.list_page, person, photo_filter, after, 1)
        photos += page
    assert sum(count for _, count in database.read(timeline.list_months, person, photo_filter)) == len(photos)
    return [photo.entry.file_id for photo in photos]


@pytest.mark.parametrize(
    ("words", "text", "is_found"),
    [
        ("ADA wedd", "Wedding of Ada", True),
        ("eglise", "à l’Église", True),
        ("ada", "Canada", False),
        ("ada ben", "Ada", False),
        ("婚礼", "我们的婚礼", True),
        ("🎂", "Ada🎂", True),
        ("%", "Ada", False),
    ],
)
def test_search_words_match_word_prefixes(words, text, is_found):
    assert search.matches(words, text) == is_found


@pytest.mark.parametrize("terms", [{"kind": "pdf"}, {"month": 13}, {"day": 1}, {"year": -1}, {"words": "a" * 300}])
def test_invalid_search_terms_are_rejected(terms):
    with pytest.raises(InvalidField):
        PhotoSearch(**terms).check()


@pytest.mark.both_databases
def test_search_by_words_kind_and_date_separately_and_combined(database, alice, bob):
    names = "IMG_20250615_000000.jpg", "VID_20250614_235959.mp4", "IMG_20240614_000000.jpg", "IMG_20240229_120000.jpg"
    next_day, video, year_before, leap_day = (database.put(alice, name, 1) for name in names)
    set_caption(database, alice, video)
    set_caption(database, alice, year_before, Caption("Canada", ("Noël",)))
    set_caption(database, bob, database.put(bob, names[1], 1))
    database.run(favourites.mark, alice, year_before, is_favourite=True)

    assert search_ids(database, alice, words="noel") == [video, year_before]
    assert search_ids(database, alice, words="ada") == search_ids(database, alice, words="EGLISE obi") == [video]
    assert search_ids(database, alice, words="%") == search_ids(database, alice, words="n_el\0") == []
    assert (
        search_ids(database, alice, year=2025, month=6, day=14) == search_ids(database, alice, kind="video") == [video]
    )
    assert search_ids(database, alice, month=6, day=14) == [video, year_before]
    assert search_ids(database, alice, month=2, day=29) == [leap_day]
    assert search_ids(database, alice, month=2, day=30) == []
    assert search_ids(database, alice, year=2025) == [next_day, video]
    assert search_ids(database, alice, words="noel", kind="picture", month=6) == [year_before]
    assert search_ids(database, alice, words="noel", only_favourites=True) == [year_before]


def test_caption_follows_versions_and_copies_and_is_deleted_with_file(database, alice):
    folder_id = database.mkdir(alice, "Photos")
    file_id = database.put(alice, "a.jpg", 1, parent_id=folder_id)
    set_caption(database, alice, file_id)
    database.put(alice, "a.jpg", 2, parent_id=folder_id)
    copies = [
        database.run(
            copying.copy, alice, entry_id, copying.CopyTarget("", name), tree.DriveLimits(10, 1000), 10
        ).entry_id
        for entry_id, name in ((file_id, "b.jpg"), (folder_id, "Copy"))
    ]
    assert len(search_ids(database, alice, words="ada")) == 3
    for entry_id in copies:
        database.run(changes.purge, alice, entry_id)
    assert search_ids(database, alice, words="ada") == [file_id]
    exported, _ = database.read(exports.SECTIONS["captions"], alice, None, 10)
    assert exported == [{"file_id": file_id, "text": WEDDING.text, "people": ["Ada Obi", "Noël"]}]
    database.sweep()
    assert database.rows("SELECT entry_id FROM caption") == [(file_id,)]


@pytest.mark.both_databases
def test_caption_is_sanitised_and_reimport_does_not_restore_removed_caption(database, alice):
    file_id = database.put(alice, "a.jpg", 1)
    set_caption(database, alice, file_id, Caption("a\0\r\nb" + "é" * MAX_TEXT_BYTES, ("Ada\nObi", "", "Ada Obi")))
    assert database.read(details.get_for_photo, alice, file_id).caption == Caption("a\nb" + "é" * 997, ("Ada Obi",))
    set_caption(database, alice, file_id, Caption())
    set_caption(database, alice, file_id, keeps_existing=True)
    assert database.read(details.get_for_photo, alice, file_id).caption == Caption()


def test_album_is_found_by_name_and_date_range_ignores_trashed_photos(database, alice):
    names = "IMG_20250614_100000.jpg", "IMG_20250616_100000.jpg", "IMG_20250620_100000.jpg", "menu.pdf"
    file_ids = [database.put(alice, name, 1, parent_id=database.mkdir(alice, name)) for name in names]
    database.run(albums.create, alice, "Noël chez Ada", file_ids)
    database.run(albums.create, alice, "Canada", [])
    database.run(changes.trash, alice, file_ids[2])
    (album,), after = database.read(albums.list_page, alice, None, 1, "ada noel")
    assert after is None
    assert [dates.format_iso(timestamp)[:10] for timestamp in album.taken_between] == ["2025-06-14", "2025-06-16"]


def test_hidden_photo_is_excluded_from_search_and_album_cover(database, alice):
    folder_id = database.mkdir(alice, "Private")
    hidden_id = database.put(alice, "Screenshot_20240101-100000.png", 1, parent_id=folder_id)
    notes_id = database.put(alice, "notes.pdf", 1, parent_id=folder_id)
    shown_id = database.put(alice, "IMG_20250101_100000.jpg", 1)
    set_caption(database, alice, hidden_id)
    assert search_ids(database, alice, kind="screenshot") == [hidden_id]

    database.run(hidden_photos.set_hidden, alice, [folder_id], is_hidden=True)
    assert search_ids(database, alice, words="ada") == []
    files = file_search.SearchFilter(None, "file", "", None, None, without_hidden_photos=True)
    by_name, _ = database.read(file_search.search, alice, "", files, "", 10)
    assert {result.entry.file_id for result in by_name} == {notes_id, shown_id}
    assert database.run(albums.create, alice, "All", [hidden_id, shown_id]).cover.file_id == shown_id
