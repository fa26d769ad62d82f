"""Searching inside files: what is found, in which order, and that nothing is revealed without download access."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.files import changes, copying, trash
from cloudgrpc.gateway.meta.files.file_search import SearchPage
from cloudgrpc.gateway.meta.files.search_scopes import WordQuery
from cloudgrpc.gateway.meta.links.models import Report
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.photos import hidden_filter
from cloudgrpc.gateway.meta.search import content_matching, content_search, index_state
from support.metadata.meta_database import KEEP, LIMITS
from support.metadata.searched_drive import WEB_APP_FILTER, Documents

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


@pytest.fixture
def drive(database: Meta, alice: Caller) -> Documents:
    return Documents(database, alice)


def test_content_search_combines_path_and_contents_and_omits_name_matches(drive: Documents, alice: Caller) -> None:
    drive.add("Mbarga/Scan.PDF", "Page une\fLe loyer est dû")
    drive.add("Mbarga/Loyer.txt", "loyer")
    drive.add("Ndi/Bail.txt", "loyer loyer loyer")
    (hit,) = drive.search(alice, "les loyers mbarga").hits
    assert hit.path == "/Mbarga/Scan.PDF"
    assert hit.content_match
    assert (hit.content_match.page, hit.content_match.snippet[1]) == (2, ("loyer", True))
    assert [hit.entry.name for hit in drive.search(alice, "loyer").hits] == ["Bail.txt", "Scan.PDF"]
    assert drive.find(alice, "loyers mbarga", names=True) == ["Loyer.txt"]
    assert drive.find(alice, "loyer", "Ndi") == ["Bail.txt"]
    assert drive.find(alice, "loyer", search_filter=replace(WEB_APP_FILTER, category="pdf")) == ["Scan.PDF"]
    assert drive.find(alice, "") == drive.find(alice, "-") == []


def test_words_together_rank_first_and_paging_returns_each_file_once(drive: Documents, alice: Caller) -> None:
    filler = "et ainsi de suite " * 20
    drive.add("apart.pdf", f"{'Jean ' * 20}{filler}{'Mbarga ' * 20}")
    drive.add("near.pdf", "Jean Jean Ndi écrit à Paul Mbarga Mbarga")
    drive.add("together.pdf", f"{'Jean ' * 400}{filler}\f{filler}\fJean Mbarga")
    hits = drive.search(alice, "jean mbarga").hits
    assert [hit.entry.name for hit in hits] == ["together.pdf", "near.pdf", "apart.pdf"]
    assert hits[0].content_match.page == 3
    assert sorted(hit.path for hit in drive.search(alice, "jean mbarga", limit=2).hits) == sorted(
        hit.path for hit in hits
    )


def test_name_search_finds_other_spellings(drive: Documents, alice: Caller) -> None:
    names = {"cnps": "C.N.P.S.pdf", "ndiaye": "N’Diaye.pdf", "677003456": "677 00 34 56.pdf", "150000": "150 000.pdf"}
    for name in names.values():
        drive.add(name)
    for query, name in names.items():
        assert drive.find(alice, query, names=True) == [name]


def test_name_search_finds_plurals_phrases_and_ignores_articles(drive: Documents, alice: Caller) -> None:
    for name in ("Facture 12.pdf", "Tax_return.pdf", "Return tax.pdf", "Baux Mbarga.pdf", "Bail Ndi.pdf"):
        drive.add(name)
    assert drive.find(alice, "factures", names=True) == ["Facture 12.pdf"]
    assert drive.find(alice, '"tax return"', names=True) == ["Tax_return.pdf"]
    assert drive.find(alice, "le bail Mbarga", names=True) == ["Baux Mbarga.pdf"]


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("bound", "value"),
    [
        ("MAX_FILES_PER_ROUND", 1),
        ("MAX_FILES_PER_ROUND", 4),
        ("MAX_LIST_BYTES_PER_ROUND", 600),
        ("MAX_DRIVES_PER_ROUND", 1),
        ("MAX_LETTERS_PER_CALL", 1),
    ],
)
def test_bounded_calls_return_each_match_and_count_each_unread_file_once(
    drive: Documents, alice: Caller, bob: Caller, monkeypatch: pytest.MonkeyPatch, bound: str, value: int
) -> None:
    other = Documents(drive.database, bob)
    for documents, top in ((drive, "Own"), (other, "Team")):
        for path in ("1.txt", "2.txt", "3.txt", "Sub/4.txt"):
            documents.add(f"{top}/{path}", "tax return")
        documents.add(f"{top}/other order.txt", "return tax")
        documents.add(f"{top}/unread.txt")
    for path in ("5.txt", "6.txt"):
        other.add(path, "tax return")
        other.share(path, alice)
    other.share("Team", alice)
    monkeypatch.setattr(content_search, "LISTS_PER_QUERY", 2)
    monkeypatch.setattr(content_matching if bound == "MAX_LETTERS_PER_CALL" else content_search, bound, value)
    page = drive.search(alice, '"tax return"', limit=2)
    assert sorted(hit.entry.name[0] for hit in page.hits) == list("1122334456")
    assert page.unread_count == 2


def test_content_search_ignores_previous_versions_and_the_trash(drive: Documents, alice: Caller) -> None:
    drive.add("A/edited.txt", "loyer")
    drive.add("A/edited.txt", "vente")
    for path in ("A/deleted.txt", "B/in deleted folder.txt"):
        drive.add(path, "loyer")
    drive.add("B/unread.txt")
    for path in ("A/deleted.txt", "B"):
        drive.database.run(changes.trash, alice, drive.ids[path])
    assert drive.search(alice, "loyer") == SearchPage([])
    assert drive.find(alice, "vente") == ["edited.txt"]


def test_unread_count_omits_unreadable_and_unsupported_files(drive: Documents, alice: Caller) -> None:
    drive.add("damaged.pdf", "")
    drive.add("film.mp4")
    drive.add("new.pdf")
    assert drive.search(alice, "loyer") == SearchPage([], unread_count=1)


def test_member_only_searches_inside_the_share(drive: Documents, bob: Caller) -> None:
    for path in ("Layoffs/Team/in.txt", "Layoffs/out.txt", "Layoffs/single.txt"):
        drive.add(path, "loyer")
    drive.add("Layoffs/unread.txt")
    assert drive.search(bob, "loyer") == SearchPage([])
    drive.share("Layoffs/Team", bob)
    drive.share("Layoffs/single.txt", bob)
    page = drive.search(bob, "loyer")
    top = f"shared:{drive.owner.email}"
    assert {hit.path: hit.entry.parent_id for hit in page.hits} == {
        f"{top}/Team/in.txt": drive.ids["Layoffs/Team"],
        f"{top}/single.txt": "",
    }
    assert page.unread_count == 0
    assert drive.find(bob, "layoffs loyer") == []
    assert drive.find(bob, "loyer", "Layoffs/Team") == ["in.txt"]
    with pytest.raises(Missing):
        drive.search(bob, "loyer", "Layoffs")


@pytest.mark.parametrize("change", ["consent = 'waiting'", "until_at = 1", "is_suspended = TRUE"])
def test_contents_of_inactive_shares_are_not_searched(drive: Documents, bob: Caller, change: str) -> None:
    drive.add("Team/a.txt", "loyer")
    drive.add("Team/unread.txt")
    drive.share("Team", bob, change)
    assert drive.search(bob, "loyer") == SearchPage([])


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("action", "expected", "unread_count"),
    [
        ("nothing", "abcde", 1),
        ("take down files", "bcd", 0),
        ("suspend links", "cd", 0),
        ("take down invitation", "cd", 0),
    ],
)
def test_invited_member_only_finds_what_they_can_download(
    drive: Documents, alice: Caller, bob: Caller, action: str, expected: str, unread_count: int
) -> None:
    paths = ["Team/a.txt", "Team/Sub/b.txt", "Team/Named/Deep/c.txt", "Team/d.txt", "Team/Sub/e.txt"]
    for path in paths:
        drive.add(path, "loyer")
    drive.add("Team/unread.txt")
    drive.share("Team", bob, "link_id = 'invitation'")
    drive.share("Team/Named", bob)
    drive.share("Team/d.txt", bob)
    if action == "take down files":
        drive.take_down("Team/unread.txt", *(path for path in paths if "b." not in path))
    elif action == "suspend links":
        drive.database.sql("UPDATE account SET are_links_suspended = TRUE")
    elif action == "take down invitation":
        report = {"link_id": "invitation", "account": alice.account_id, "name": "Team", "reported_at": 1}
        drive.database.run(Report.create, **report, is_taken_down=True)

    assert "".join(path[-5] for path in paths if drive.can_download(bob, path)) == expected
    for folder in ("", "Team"):
        page = drive.search(bob, "loyer", folder)
        assert "".join(sorted(hit.entry.name[0] for hit in page.hits)) == expected
        assert page.unread_count == unread_count
    assert len(drive.find(alice, "loyer")) == len(paths)


def test_folder_key_only_searches_its_folder_and_visitor_finds_nothing(
    drive: Documents, alice: Caller, bob: Caller
) -> None:
    drive.add("App/in.txt", "loyer")
    drive.add("out.txt", "loyer")
    drive.add("unread.txt")
    other = Documents(drive.database, bob)
    other.add("shared.txt", "loyer")
    other.share("shared.txt", alice)
    key = replace(alice, root_id=drive.ids["App"], key=KeyScope("key", "app", is_confined=True, is_read_only=True))
    page = drive.search(key, "loyer")
    assert ([hit.path for hit in page.hits], page.unread_count) == (["/in.txt"], 0)
    assert drive.search(VisitorPrincipal(alice.account_id, drive.ids["App"]), "loyer", "App") == SearchPage([])


def test_locked_folder_is_never_matched_or_counted(drive: Documents, alice: Caller, bob: Caller) -> None:
    drive.add("Locked Folder/Sub/a.txt", "loyer")
    for name in ("unread.txt", "loyer.jpg", "loyer.pdf"):
        drive.add(f"Locked Folder/Sub/{name}")
    drive.share("Locked Folder/Sub", bob)
    drive.share("Locked Folder/Sub/a.txt", bob)
    assert drive.find(alice, "loyer") == ["a.txt"]
    drive.hide("Locked Folder")
    for person in (alice, bob):
        for folder in ("", "Locked Folder/Sub"):
            assert drive.search(person, "loyer", folder) == SearchPage([])
            assert drive.search(person, "loyer", folder, names=True, count_hidden=True) == SearchPage([])
            assert drive.search(person, "loyer", folder, names=True, only_hidden=True) == SearchPage([])


@pytest.mark.parametrize("way", ["rename", "restore", "copy", "copy inside"])
def test_locked_folder_stays_unsearchable_under_another_name(
    database: Meta, drive: Documents, alice: Caller, way: str
) -> None:
    drive.add("Top/Locked Folder/a.txt", "loyer")
    drive.hide("Top/Locked Folder")
    folder_id = drive.ids["Top/Locked Folder"]
    if way == "restore":
        database.run(changes.trash, alice, folder_id)
        database.run(trash.restore, alice, folder_id, trash.RestoreTarget(None, "Private"), LIMITS)
    elif way != "copy":
        database.run(changes.move, alice, folder_id, changes.MoveTarget(None, "Private"), LIMITS)
    if way.startswith("copy"):
        source_id = folder_id if way == "copy" else drive.ids["Top"]
        database.run(copying.copy, alice, source_id, copying.CopyTarget("", "Copy"), LIMITS, KEEP)
    locked_ids = database.read(hidden_filter.list_locked_folder_ids, [alice.account_id])
    assert len(locked_ids) == (2 if way.startswith("copy") else 1)
    assert drive.find(alice, "loyer") == []


def test_hidden_photos_are_counted_and_listed_only_for_their_owner(
    drive: Documents, alice: Caller, bob: Caller
) -> None:
    for name in ("acte 1.pdf", "acte 2.jpg", "acte 3.pdf", "acte 4.jpg", "acte 5.pdf", "autre.jpg"):
        drive.add(f"Papers/{name}")
    drive.add("Papers/scan.pdf", "acte")
    drive.hide("Papers")
    drive.share("Papers", bob)
    page = drive.search(alice, "acte", limit=1, names=True, count_hidden=True)
    assert (len(page.hits), page.hidden_count) == (3, 2)
    assert drive.search(alice, "acte", names=True).hidden_count == 0
    assert drive.find(alice, "acte", names=True, only_hidden=True) == ["acte 2.jpg", "acte 4.jpg"]
    assert drive.find(alice, "acte") == ["scan.pdf"]
    for folder in ("", "Papers"):
        assert drive.search(bob, "acte", folder, names=True, count_hidden=True).hidden_count == 0
        assert drive.find(bob, "acte", folder, names=True, only_hidden=True) == []


def test_unread_files_are_only_said_to_wait_for_admin_if_they_do(drive: Documents, alice: Caller) -> None:
    database = drive.database
    drive.add("Old/a.pdf")
    database.age("version", "created_at", 3_600_000_000)
    database.age("search_index", "created_at", 1_000_000)
    drive.add("New/b.pdf")
    database.run(index_state.record_waiting, 1)
    query = WordQuery(SearchWords("loyer", "words"), WEB_APP_FILTER, with_shares=False)
    for folder in ("Old", "New"):
        page, _ = database.read(content_search.search, alice, drive.ids[folder], query, content_search.Cursor(), 10)
        assert (page.unread_count, page.is_waiting_for_admin) == (1, folder == "Old")
