"""Test that a photo from a file request stays searchable until its owner hides it."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.meta.files import copying, file_search
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import hidden_photos, received_photos
from photos.test_sidecars_meta import send_as_visitor
from support.metadata.meta_database import KEEP, LIMITS
from support.metadata.migrations import run_fill

pytestmark = pytest.mark.quick


def receive(database, owner, folder_id, name="homework.jpg"):
    file_id = send_as_visitor(database, owner, folder_id, name)
    database.run(received_photos.hide_on_arrival, file_id)
    return file_id


def list_searchable(database, owner):
    files = Entry.select(Entry.name).where(Entry.account == owner.account_id, Entry.kind == "file")
    return database.read(lambda: set(files.where(file_search.is_not_hidden(owner.account_id)).scalars()))


def test_owners_choice_hides_received_photo_everywhere_and_keeps_it_foreign(database, alice):
    file_id = receive(database, alice, database.mkdir(alice, "Homework"))
    assert database.rows("SELECT name FROM entry WHERE is_hidden") == [("homework.jpg",)]
    assert list_searchable(database, alice) == {"homework.jpg"}
    database.run(hidden_photos.set_hidden, alice, [file_id], is_hidden=True)
    assert list_searchable(database, alice) == set()
    assert database.rows("SELECT is_foreign FROM version") == [(True,)]


def test_copy_of_received_photo_is_hidden_everywhere(database, alice):
    file_id = receive(database, alice, database.mkdir(alice, "Homework"))
    database.run(copying.copy, alice, file_id, CopyTarget("", "copy.jpg"), LIMITS, KEEP)
    assert list_searchable(database, alice) == {"homework.jpg"}


@pytest.mark.parametrize("was_hidden_by_owner", [False, True])
@pytest.mark.both_databases
def test_mark_is_filled_in_from_0_9_0_rows(database, alice, was_hidden_by_owner):
    receive(database, alice, database.mkdir(alice, "Homework"))
    database.sql(f"UPDATE version SET is_hidden_on_arrival = FALSE, is_foreign = {not was_hidden_by_owner}")
    database.run(hidden_photos.set_hidden, alice, [database.put(alice, "private.jpg", 1)], is_hidden=True)
    run_fill(database, "0029_own_tables")
    assert list_searchable(database, alice) == (set() if was_hidden_by_owner else {"homework.jpg"})
