"""Tests for searching the trash, and for acting on the results."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.errors import AccessKeyConfined
from cloudgrpc.gateway.meta.files import changes, losses, trash, trash_search
from cloudgrpc.gateway.meta.sharing import access_reports, sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


def search(database: Meta, person: Caller, text: str, limit: int = 100) -> list[trash.TrashRecord]:
    words = SearchWords(text, "words")
    found, after_id = database.read(trash_search.search, person, words, "", limit)
    while after_id:
        page, after_id = database.read(trash_search.search, person, words, after_id, limit)
        found += page
    return sorted(found, key=lambda record: record.path)


def test_trash_search_matches_former_paths_inside_deleted_folders(database: Meta, alice: Caller, bob: Caller) -> None:
    home_id = database.mkdir(alice, "Home")
    taxes_id = database.mkdir(alice, "Taxes", home_id)
    year_id = database.mkdir(alice, "2024", taxes_id)
    for name in ("Relevé.pdf", "other.pdf", "relevé erased.pdf"):
        last_id = database.put(alice, name, 1, parent_id=year_id)
    database.run(changes.purge, alice, last_id)
    database.put(alice, "relevé live.pdf", 1, parent_id=home_id)
    database.run(changes.trash, alice, taxes_id)
    database.run(changes.trash, alice, database.put(alice, "releve.txt", 1))
    database.run(changes.trash, bob, database.put(bob, "releve of Bob.txt", 1))

    for text, paths in {
        "RELEVE": ["/Home/Taxes/2024/Relevé.pdf", "/releve.txt"],
        "releve 2024": ["/Home/Taxes/2024/Relevé.pdf"],
        "taxes": ["/Home/Taxes"],
        "missing": [],
        " ": [],
    }.items():
        for limit in (1, 100):
            assert [record.path for record in search(database, alice, text, limit)] == paths

    inner, top = search(database, alice, "releve")
    assert (inner.deleted_with_id, top.deleted_with_id) == (taxes_id, "")
    (loss,) = database.read(losses.preview_entries, alice, [inner.entry_id])
    assert inner.change_token == loss.change_token


def test_trash_search_shows_member_only_what_they_deleted(database: Meta, alice: Caller, bob: Caller) -> None:
    office_id = database.mkdir(alice, "Office", database.mkdir(alice, "Secret"))
    database.run(sharing.share, alice, office_id, bob.email, Terms("write", None))
    folder_id = database.mkdir(alice, "plans", office_id)
    database.put(alice, "plan inside", 1, parent_id=folder_id)
    database.run(changes.trash, bob, folder_id)
    database.run(changes.trash, alice, database.put(alice, "plan of Alice", 1, parent_id=office_id))
    assert [record.name for record in search(database, bob, "plan")] == ["plans"]
    assert search(database, bob, "plan secret") == []


def test_trash_search_rejects_key_that_is_restricted_to_a_folder(database: Meta, alice: Caller) -> None:
    database.run(changes.trash, alice, database.put(alice, "salaries", 1))
    folder_key = replace(alice, key=KeyScope("k1", "Laptop", is_confined=True, is_read_only=False))
    with pytest.raises(AccessKeyConfined):
        search(database, folder_key, "salaries")


def test_restore_preview_counts_members_of_file_inside_deleted_folder(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    folder_id = database.mkdir(alice, "old")
    file_id = database.put(alice, "salaries", 1, parent_id=folder_id)
    database.run(sharing.share, alice, file_id, bob.email, Terms("read", None))
    database.run(changes.trash, alice, folder_id)
    assert database.read(access_reports.preview_restore, alice, [file_id]).gained.counts.people == 1
    assert database.read(access_reports.preview_restore, bob, [file_id]).gained.counts.people == 0
