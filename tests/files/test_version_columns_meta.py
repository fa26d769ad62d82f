"""Every column of a version keeps its value through an upload, a copy, a restore and a save."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.meta.files import copying, saves, tree, versions
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.models import fields_of, new_id
from cloudgrpc.meta.transfers import beginning, committing
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request

pytestmark = pytest.mark.quick

OF_THE_ROW = {"version_id", "entry", "number", "created_at", "is_extra"}  # set separately for each new version
CARRIED = [field for field in fields_of(Version) if field.name not in OF_THE_ROW]


def newest(database, file_id):
    query = Version.select(*CARRIED).join(Entry, on=(Entry.version_id == Version.version_id))
    return database.run(query.where(Entry.entry_id == file_id).dicts().get)


@pytest.fixture
def original(database, alice):
    """A file in a folder. Its upload fills every column except the two that only a foreign symbolic link has."""
    attributes = Attributes(modified_ns=5_000_000_000, creation_s=4, mode=0o640)
    request = replace(upload_request(alice, "a.txt", 7, parent_id=database.mkdir(alice, "docs")), attributes=attributes)
    database.run(beginning.begin, upload_id := new_id(), request, [], HOUR, LIMITS)
    database.send(upload_id, 0, 7)
    answer = database.run(committing.commit, upload_id, [], "blake3:07", 1, KEEP, checksums="MD5:07", claimed_by="key")
    assert {name for name, value in newest(database, answer.file_id).items() if not value} == {
        "link_target",
        "is_foreign",
    }
    database.run(Version.update(link_target="b", is_foreign=True).execute)
    return database.run(tree.reach, alice, answer.file_id)


def copy_the_file(database, alice, file):
    return database.run(copying.copy, alice, file.entry_id, CopyTo("", "copy"), LIMITS, KEEP).entry_id


def copy_its_folder(database, alice, file):
    database.mkdir(alice, "another", file.parent_id)
    folder_id = database.run(copying.copy, alice, file.parent_id, CopyTo("", "copy"), LIMITS, KEEP).entry_id
    return database.run(tree.live_child, folder_id, file.name).entry_id


def restore_it(database, alice, file):
    database.put(alice, file.name, 3, parent_id=file.parent_id)
    database.run(versions.restore, alice, file.entry_id, 1, None, KEEP)
    return file.entry_id


def save_it_over_another(database, alice, file):
    target = database.run(tree.reach, alice, database.put(alice, "other.txt", 3))
    database.run(saves.overwrite, alice, file, target, LIMITS, is_move=True)
    return target.entry_id


def save_it_as_an_editor_does(database, alice, file):
    target_id = database.put(alice, "other.txt", 3)
    editor = replace(alice, key=KeyScope("id", "an editor", is_confined=False, is_read_only=False))
    target = database.run(tree.reach, alice, target_id)
    database.run(saves.overwrite, editor, file, target, LIMITS, is_move=True)
    return target_id


@pytest.mark.parametrize(
    "change", [copy_the_file, copy_its_folder, restore_it, save_it_over_another, save_it_as_an_editor_does]
)
def test_a_new_version_has_every_column_of_its_original(database, alice, original, change):
    before = newest(database, original.entry_id)
    assert newest(database, change(database, alice, original)) == before
