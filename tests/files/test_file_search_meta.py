"""Searching within a folder: what is found, who can search, and how much of the drive one request scans."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core import paging
from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.files import changes, file_search
from cloudgrpc.gateway.meta.files.file_search import SearchFilter
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import HOUR, LIMITS, NUMBERS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.file_search import SearchHit

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

ANYTHING = SearchFilter(None, "", "", None, None)


def make_folder(database: Meta, person: Caller, name: str, parent_id: str = "") -> str:
    return database.run(changes.make_folder, person, parent_id, name, LIMITS).folder_id


def make_filter(name: str = "", **overrides: Any) -> SearchFilter:
    fields: dict[str, Any] = {"kind": "", "mime_type": "", "larger_than": None, "newer_than": None, **overrides}
    return SearchFilter(NamePattern(name, "name") if name else None, **fields)


def search_all(
    database: Meta, person: Caller, folder_id: str = "", what: SearchFilter = ANYTHING, limit: int = 100
) -> list[SearchHit]:
    """Return the search results from all pages."""
    results: list[SearchHit] = []
    after, pages = "", 0
    while pages == 0 or after:
        page, after = database.read(file_search.search, person, folder_id, what, after, limit)
        assert len(page) <= limit
        results += page
        pages += 1
    return results


def paths(
    database: Meta, person: Caller, folder_id: str = "", what: SearchFilter = ANYTHING, limit: int = 100
) -> list[str]:
    return sorted(result.path for result in search_all(database, person, folder_id, what, limit))


def test_search_finds_all_live_entries_under_folder(database: Meta, alice: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    inner = make_folder(database, alice, "inner", outer)
    for name, parent_id in (("a", ""), ("b", outer), ("c", inner)):
        database.put(alice, name, 1, parent_id=parent_id)
    assert paths(database, alice) == ["/a", "/outer", "/outer/b", "/outer/inner", "/outer/inner/c"]
    assert paths(database, alice, outer) == ["/outer/b", "/outer/inner", "/outer/inner/c"]
    assert paths(database, alice, inner) == ["/outer/inner/c"]
    (result,) = search_all(database, alice, inner)
    assert (result.entry.name, result.entry.parent_id) == ("c", inner)


def test_search_skips_deleted_folders_and_their_contents(database: Meta, alice: Caller) -> None:
    tops = [make_folder(database, alice, name) for name in ("trashed", "purged", "kept")]
    for top in tops:
        database.put(alice, "a", 1, parent_id=make_folder(database, alice, "inner", top))
    database.run(changes.trash, alice, tops[0])
    database.run(changes.purge, alice, tops[1])
    assert paths(database, alice) == ["/kept", "/kept/inner", "/kept/inner/a"]
    for top in tops[:2]:
        with pytest.raises(Missing):
            search_all(database, alice, top)


def test_each_search_filter_narrows_results(database: Meta, alice: Caller) -> None:
    make_folder(database, alice, "Fotos")
    for name, size, mime_type in (
        ("foto.jpg", 10, "image/jpeg"),
        ("foto.png", 20, "Image/PNG"),
        ("foto.txt", 30, "text/plain"),
        ("none.jpg", 0, "image/jpeg"),
    ):
        upload_id = database.begin(alice, name, size, mime_type=mime_type)
        if size:
            database.send(upload_id, 0, size)
        database.commit(upload_id)
    database.age("entry", "modified_at", HOUR, "name = 'foto.png'")
    timestamp = database.run(Entry.get, Entry.name == "foto.png").modified_at
    assert paths(database, alice, what=make_filter("foto")) == ["/Fotos", "/foto.jpg", "/foto.png", "/foto.txt"]
    assert paths(database, alice, what=make_filter("*.JPG")) == ["/foto.jpg", "/none.jpg"]
    assert paths(database, alice, what=make_filter("foto.[jp]*")) == ["/foto.jpg", "/foto.png"]
    assert paths(database, alice, what=make_filter(kind="folder")) == ["/Fotos"]
    assert paths(database, alice, what=make_filter("foto", kind="file")) == ["/foto.jpg", "/foto.png", "/foto.txt"]
    assert paths(database, alice, what=make_filter(mime_type="image/")) == ["/foto.jpg", "/foto.png", "/none.jpg"]
    assert paths(database, alice, what=make_filter(larger_than=10)) == ["/foto.png", "/foto.txt"]
    assert paths(database, alice, what=make_filter(newer_than=timestamp)) == [
        "/Fotos",
        "/foto.jpg",
        "/foto.txt",
        "/none.jpg",
    ]
    assert (
        paths(database, alice, what=make_filter("foto", mime_type="image/", larger_than=10, newer_than=timestamp)) == []
    )


def test_search_uses_latest_version(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 50)
    database.put(alice, "a", 5)
    assert paths(database, alice, what=make_filter(larger_than=5)) == []
    (result,) = search_all(database, alice)
    assert (result.entry.version, result.entry.size_bytes) == (2, 5)  # type: ignore[union-attr]


def test_search_pages_of_any_size_return_each_result_once(
    database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller
) -> None:
    outer = make_folder(database, alice, "outer")
    for n in range(7):
        database.put(alice, f"file{n}", 1, parent_id=outer)
        database.put(alice, f"other{n}", 1)
    for scanned in (1, 7, 16, 17):
        monkeypatch.setattr(file_search, "LOOKED_AT", scanned)
        for limit in (3, 7, 8):
            assert paths(database, alice, outer, limit=limit) == [f"/outer/file{n}" for n in range(7)]


def test_search_request_scans_bounded_number_of_entries(
    database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller
) -> None:
    monkeypatch.setattr(file_search, "LOOKED_AT", 3)
    for n in range(9):
        database.put(alice, f"file{n}", 1)
    page, after = database.read(file_search.search, alice, "", make_filter("file", larger_than=1), "", 100)
    assert page == []
    (seen,) = database.rows(f"SELECT COUNT(*) FROM entry WHERE kind = 'file' AND entry_id <= '{after}'")
    assert seen == (3,)


def test_search_for_rare_name_in_large_drive_takes_one_request(
    database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller
) -> None:
    monkeypatch.setattr(file_search, "LOOKED_AT", 2)
    for name in ("Reçu de l\u2019Œnologue 007.pdf", *(f"reçu {n}" for n in range(9))):
        database.put(alice, name, 1)
    page, after = database.read(file_search.search, alice, "", make_filter("RECU de l'oenologue 00"), "", 100)
    assert ([result.entry.name for result in page], after) == (["Reçu de l\u2019Œnologue 007.pdf"], "")


def test_search_of_small_folder_in_large_drive_takes_one_request(
    database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller
) -> None:
    monkeypatch.setattr(file_search, "LOOKED_AT", 3)
    outer = make_folder(database, alice, "outer")
    for parent_id in (outer, make_folder(database, alice, "inner", outer), "", "", "", ""):
        database.put(alice, f"file{next(NUMBERS)}", 1, parent_id=parent_id)
    page, after = database.read(file_search.search, alice, outer, ANYTHING, "", 100)
    assert (len(page), after) == (3, "")


def test_long_paths_shorten_search_page(database: Meta, monkeypatch: pytest.MonkeyPatch, alice: Caller) -> None:
    monkeypatch.setattr(paging, "PAGE_BYTES", 2000)
    inner = make_folder(database, alice, "x" * 250, make_folder(database, alice, "y" * 250))
    for n in range(6):
        make_folder(database, alice, str(n), inner)
    page, after = database.read(file_search.search, alice, inner, ANYTHING, "", 1000)
    assert (len(page), bool(after)) == (3, True)
    assert len(search_all(database, alice, inner, limit=1000)) == 6


# Shared folders


def test_grantee_can_search_shared_folder(database: Meta, alice: Caller) -> None:
    bob, outer = database.enroll(), make_folder(database, alice, "outer")
    inner = make_folder(database, alice, "inner", outer)
    file_id = database.put(alice, "a", 1, parent_id=inner)
    database.put(alice, "b", 1, parent_id=outer)
    database.put(bob, "bobs", 1)
    for shared in (inner, file_id):
        database.run(sharing.share, alice, shared, bob.email, Terms("read", None))
    assert paths(database, bob, inner) == ["/inner/a"]
    assert paths(database, bob) == ["/bobs"]
    assert not search_all(database, bob, inner)[0].entry.is_shared
    assert search_all(database, alice, inner)[0].entry.is_shared
    for not_shared in (outer, alice.root_id, file_id):
        with pytest.raises(Missing):
            search_all(database, bob, not_shared)
