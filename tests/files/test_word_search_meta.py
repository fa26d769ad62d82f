"""Searching for words in the names of entries and their folders, in a drive and its accepted shares."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.gateway.meta.files import changes, word_search
from cloudgrpc.gateway.meta.files.file_search import SearchFilter
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.search_scopes import WordQuery
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import HOUR, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.file_search import SearchHit

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


def create(database: Meta, person: Caller, *paths: str) -> dict[str, str]:
    """Create empty files and their folders, and return all the IDs by path."""
    ids = {"": ""}
    for path in paths:
        names = path.split("/")
        for depth, name in enumerate(names, 1):
            here, parent_id = "/".join(names[:depth]), ids["/".join(names[: depth - 1])]
            if here == path:
                ids[here] = database.put(person, name, parent_id=parent_id)
            elif here not in ids:
                ids[here] = database.mkdir(person, name, parent_id)
    return ids


def search(
    database: Meta, person: Caller, words: str, folder_id: str = "", limit: int = 100, **criteria: Any
) -> list[SearchHit]:
    defaults: dict[str, Any] = {"name": None, "kind": "", "mime_type": "", "larger_than": None, "newer_than": None}
    wanted = SearchFilter(**defaults | criteria, without_hidden_photos=True)
    query = WordQuery(SearchWords(words, "words"), wanted, with_shares=not folder_id)
    page, after = database.read(word_search.search, person, folder_id, query, None, limit)
    hits = page.hits
    while after:
        page, after = database.read(word_search.search, person, folder_id, query, after, limit)
        assert len(page.hits) <= limit
        hits += page.hits
    return hits


def find(database: Meta, person: Caller, words: str, folder_id: str = "", **criteria: Any) -> list[str]:
    return sorted(hit.path for hit in search(database, person, words, folder_id, **criteria))


def share(database: Meta, owner: Caller, entry_id: str, member: Caller, permission: str = "read") -> None:
    database.run(sharing.share, owner, entry_id, member.email, Terms(permission, None))
    database.sql(f"UPDATE share SET consent = 'accepted' WHERE entry_id = '{entry_id}'")


def test_words_match_in_any_order_ignoring_case_and_accents(database: Meta, alice: Caller) -> None:
    create(database, alice, "Contrat de bail.docx", "Contrat de vente.docx", "Reçu 007 [100%].pdf", "Recu 7.pdf")
    for words in ("contrat bail", "BAIL, contrat", " bai  trat bai "):
        assert find(database, alice, words) == ["/Contrat de bail.docx"]
    for words in ("007 recu", "[100%] reçu", "%"):
        assert find(database, alice, words) == ["/Reçu 007 [100%].pdf"]
    assert find(database, alice, "bail vente") == find(database, alice, "_") == []


def test_words_match_folder_names_below_searched_folder(database: Meta, alice: Caller) -> None:
    ids = create(database, alice, "Clients/Mbarga/2024/Bail.pdf", "Clients/Ndi/Bail.pdf", "Old/Mbarga/Bail.pdf")
    database.run(changes.trash, alice, ids["Old"])
    for words in ("bail mbarga", "2024 clients bail", "mbarga/bail"):
        assert find(database, alice, words) == ["/Clients/Mbarga/2024/Bail.pdf"]
    assert find(database, alice, "ndi clients") == ["/Clients/Ndi", "/Clients/Ndi/Bail.pdf"]
    assert find(database, alice, "bail", ids["Clients/Ndi"]) == ["/Clients/Ndi/Bail.pdf"]
    assert find(database, alice, "clients bail", ids["Clients/Ndi"]) == []


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 2, 100])
def test_pages_list_each_match_once_with_name_matches_first(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch, limit: int
) -> None:
    monkeypatch.setattr(word_search, "CANDIDATES_PER_BATCH", 2)
    monkeypatch.setattr(word_search, "MAX_BATCHES_PER_CALL", 2)
    contents = [f"red fox/{number}" for number in range(5)]
    create(database, alice, *contents, "red fox/fox red", "red/fox", "red/hen", "fox/red", "foxred")
    paths = [hit.path[1:] for hit in search(database, alice, "red fox", limit=limit)]
    assert sorted(paths[:3]) == ["foxred", "red fox", "red fox/fox red"]
    assert sorted(paths[3:5]) == ["fox/red", "red/fox"]
    assert paths[5:] == contents


def test_shares_are_searched_without_the_folders_above_them(database: Meta, alice: Caller, bob: Caller) -> None:
    ids = create(database, alice, "Layoffs/Team/Leases/Bail.pdf", "Layoffs/Bail secret.pdf", "Layoffs/Bail type.odt")
    share(database, alice, ids["Layoffs/Team"], bob, "write")
    share(database, alice, ids["Layoffs/Bail type.odt"], bob)
    top = f"shared:{alice.email}"
    assert find(database, bob, "bail") == [f"{top}/Bail type.odt", f"{top}/Team/Leases/Bail.pdf"]
    assert find(database, bob, "layoffs") == find(database, bob, "layoffs bail") == []
    (hit,) = search(database, bob, "team bail")
    assert (hit.permission, hit.share_entry_id, hit.share_entry_name) == ("write", ids["Layoffs/Team"], "Team")
    (hit,) = search(database, bob, "type")
    assert (hit.permission, hit.entry.parent_id) == ("read", "")
    assert find(database, bob, "bail", category="pdf") == [f"{top}/Team/Leases/Bail.pdf"]


@pytest.mark.parametrize(
    "change", ["consent = 'waiting'", "consent = 'blocked'", "until_at = 1", "is_suspended = TRUE"]
)
def test_inactive_shares_are_not_searched(database: Meta, alice: Caller, bob: Caller, change: str) -> None:
    share(database, alice, create(database, alice, "Team/Bail.pdf")["Team"], bob)
    assert find(database, bob, "bail")
    database.sql(f"UPDATE share SET {change}")
    assert find(database, bob, "bail") == find(database, bob, "team") == []


@pytest.mark.parametrize(("outer", "inner"), [("read", "write"), ("write", "read")])
def test_nested_shares_list_each_match_once_with_best_permission(
    database: Meta, alice: Caller, bob: Caller, outer: str, inner: str
) -> None:
    ids = create(database, alice, "Team/Bails/Bail.pdf")
    share(database, alice, ids["Team"], bob, outer)
    share(database, alice, ids["Team/Bails"], bob, inner)
    hits = search(database, bob, "bail", limit=1)
    assert sorted((hit.entry.name, hit.permission) for hit in hits) == [("Bail.pdf", "write"), ("Bails", "write")]


def test_type_and_date_filters_narrow_word_search(database: Meta, alice: Caller) -> None:
    create(database, alice, "Bail.pdf/Plan.PDF", "Bail.docx", "Bail.xlsx", "Bail.7z", "Bail pdf", "Bail.vsx")
    for category, path in (("pdf", "/Bail.pdf/Plan.PDF"), ("spreadsheet", "/Bail.xlsx"), ("archive", "/Bail.7z")):
        assert find(database, alice, "bail", category=category) == [path]
    assert find(database, alice, "bail", kind="folder") == ["/Bail.pdf"]
    assert find(database, alice, "", name=NamePattern("*.d?cx", "name")) == ["/Bail.docx"]
    database.age("entry", "modified_at", HOUR, "name = 'Bail.docx'")
    modified_at = database.run(Entry.get, Entry.name == "Bail.docx").modified_at
    assert find(database, alice, "bail", older_than=modified_at) == ["/Bail.docx"]
    assert find(database, alice, "bail", older_than=modified_at - 1) == []
    assert find(database, alice, "bail x", newer_than=modified_at) == ["/Bail.vsx", "/Bail.xlsx"]


@pytest.mark.lengthy
@pytest.mark.parametrize("max_dated", [0, 2, 100])
def test_date_filter_finds_files_and_folders_by_client_date_or_stored_date(
    database: Meta, alice: Caller, bob: Caller, monkeypatch: pytest.MonkeyPatch, max_dated: int
) -> None:
    monkeypatch.setattr(word_search, "MAX_DATED_ENTRIES", max_dated)
    ids = create(database, alice, "A/x synced", "B/x stored", "C/x folder/a", "D/x edited", "D/x touched")
    shared = create(database, bob, "Team/x shared")
    share(database, bob, shared["Team"], alice)
    old_names = "'x stored', 'x folder', 'x shared', 'x edited', 'x touched'"
    database.sql(f"UPDATE entry SET modified_at = 5 WHERE name IN ({old_names})")
    database.sql(f"UPDATE version SET modified_ns = 9000 WHERE entry_id <> '{ids['B/x stored']}'")
    database.sql(f"UPDATE version SET modified_ns = NULL WHERE entry_id = '{shared['Team/x shared']}'")
    database.sql(f"UPDATE version SET modified_ns = 5999 WHERE entry_id = '{ids['A/x synced']}'")
    expected = ["/A/x synced", "/B/x stored", "/C/x folder", f"shared:{bob.email}/Team/x shared"]
    assert find(database, alice, "x", newer_than=4, older_than=5) == expected
    assert find(database, alice, "x", older_than=4) == []
