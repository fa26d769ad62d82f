"""Searching photos by place and text, in Files and in Photos, and who may do so."""

from __future__ import annotations

from collections import Counter

import pytest

from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.files.file_search import SearchPage
from cloudgrpc.gateway.meta.files.search_scopes import WordQuery
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.photos import captions
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.gateway.meta.search import content_search, photo_search
from support.files.media_files import DOUALA
from support.metadata.searched_drive import WEB_APP_FILTER, Documents

pytestmark = pytest.mark.quick

LONDON = (51.5, -0.12)


@pytest.fixture
def drive(database, alice):
    return Documents(database, alice)


def find_photos(drive, person, words, folder="", *, in_contents=True, **terms):
    """Return the names that Photos finds and its unread count, and check that the monthly counts agree."""
    search = PhotoSearch(words, in_contents=in_contents, **terms)
    wanted = PhotoFilter(drive.ids[folder], search=search, joins_live_photos=True)
    pages, after = [], None
    while after or not pages:
        page, after = drive.database.read(photo_search.list_page, person, wanted, after, 2)
        pages.append(page)
    counts = Counter()
    while after or not counts:
        months, status, after = drive.database.read(photo_search.list_months, person, wanted, after)
        counts.update(found=sum(count for _, count in months), unread=status.unread_count)
    names = sorted(hit.entry.name for page in pages for hit in page.hits)
    assert counts == Counter(found=len(names), unread=sum(page.unread_count for page in pages))
    return names, counts["unread"]


def test_place_combines_with_folders_names_and_text_in_files_and_photos(drive, alice):
    drive.add_photo("Mariage/danse.jpg", DOUALA)
    drive.add_photo("Mariage/gare.jpg", LONDON)
    drive.add_photo("ticket.jpg", DOUALA, "Pharmacie du port")
    for words, expected in {
        "douala": ["danse.jpg", "ticket.jpg"],
        "mariage à Londres": ["gare.jpg"],
        "danse cameroun": ["danse.jpg"],
        'douala "pharmacie du port"': ["ticket.jpg"],
        '"port pharmacie"': [],
        "pharmacie londres": [],
        "mariage": [],
    }.items():
        assert drive.find(alice, words) == find_photos(drive, alice, words)[0] == expected, words
    assert drive.search(alice, "londres").hits[0].content_match.is_place
    assert not drive.search(alice, "douala pharmacie").hits[0].content_match.is_place


@pytest.mark.parametrize("photos_per_call", [1, 100])
def test_place_combines_with_captions_and_dates_in_photos(drive, alice, monkeypatch, photos_per_call):
    monkeypatch.setattr(photo_search, "MAX_PHOTOS_PER_CALL", photos_per_call)
    old, new, abroad, unread = names = [f"IMG_{year}0614_120000.jpg" for year in range(2021, 2025)]
    for name, location in zip(names, (DOUALA, DOUALA, LONDON, None), strict=True):
        drive.add_photo(f"Cameroun/{name}", location)
    by_id = {drive.ids[f"Cameroun/{name}"]: Caption("🎂", ("Ada",)) for name in (new, abroad, unread)}
    drive.database.run(captions.store, alice, by_id, keeps_existing=False)
    assert find_photos(drive, alice, "cameroun") == ([old, new], 1)
    assert find_photos(drive, alice, "ada") == ([new, abroad, unread], 0)
    assert find_photos(drive, alice, "ada douala") == find_photos(drive, alice, "🎂 douala") == ([new], 1)
    assert find_photos(drive, alice, "douala", year=2021) == ([old], 0)
    assert find_photos(drive, alice, "douala", in_contents=False) == ([], 0)


def test_place_is_only_matched_for_those_who_can_download_the_original(drive, alice, bob):
    for path in ("Team/a.jpg", "Team/blocked.jpg", "Team/deleted.jpg", "private.jpg"):
        drive.add_photo(path, DOUALA)
    drive.add_photo("Team/unread.jpg", None)
    drive.database.run(changes.trash, alice, drive.ids["Team/deleted.jpg"])
    drive.share("Team", bob, "link_id = 'invitation'")
    drive.take_down("Team/blocked.jpg")
    assert drive.find(bob, "douala") == ["a.jpg"]
    assert find_photos(drive, bob, "douala", "Team") == (["a.jpg"], 1)
    drive.database.sql("UPDATE account SET are_links_suspended = TRUE")
    for person in (bob, VisitorPrincipal(alice.account_id, drive.ids["Team"])):
        assert drive.search(person, "douala", "Team") == SearchPage([])
        assert find_photos(drive, person, "douala", "Team") == ([], 0)


def test_hidden_photo_places_are_only_counted_for_their_owner_in_files(drive, alice, bob):
    for path in ("All/a.jpg", "All/b.jpg", "All/Papers/c.jpg", "All/Papers/d.jpg", "All/Locked Folder/e.jpg"):
        drive.add_photo(path, DOUALA, "acte de naissance")
    drive.add_photo("All/Papers/unread.jpg", None)
    drive.hide("All/Papers")
    drive.hide("All/Locked Folder")
    drive.share("All", bob)
    for person, hidden in ((alice, ["c.jpg", "d.jpg"]), (bob, [])):
        page = drive.search(person, "douala", limit=1, count_hidden=True)
        assert (len(page.hits), page.hidden_count, page.unread_count) == (2, len(hidden), 0)
        assert drive.find(person, "naissance", only_hidden=True) == hidden
        assert find_photos(drive, person, "douala", "All") == (["a.jpg", "b.jpg"], 0)
    page = drive.search(alice, "douala")
    assert (len(page.hits), page.hidden_count) == (2, 0)
    assert drive.search(alice, '"naissance acte"', count_hidden=True) == SearchPage([])


def test_shared_documents_are_searched_and_ranked_before_own_photos(drive, alice, bob, monkeypatch):
    for name in "abc":
        drive.add_photo(f"{name}.jpg", DOUALA)
    other = Documents(drive.database, bob)
    other.add("letter.txt", "Douala")
    other.share("letter.txt", alice)
    monkeypatch.setattr(content_search, "MAX_FILES_PER_ROUND", 2)
    query = WordQuery(SearchWords("douala", "words"), WEB_APP_FILTER, with_shares=True)
    page, _ = drive.database.read(content_search.search, alice, "", query, content_search.Cursor(), 10)
    assert [hit.entry.name for hit in page.hits] == ["letter.txt", "a.jpg"]
    assert drive.find(alice, "douala") == ["a.jpg", "b.jpg", "c.jpg", "letter.txt"]
