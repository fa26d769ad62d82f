"""Every column of a version keeps its value through an upload, a copy, a restore and a save."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.gateway.meta.files import copying, saves, tree, versions
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.models import get_fields, new_id
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request

pytestmark = pytest.mark.quick

# Set separately for each new version.
PER_VERSION_COLUMNS = {"version_id", "entry", "number", "created_at", "is_extra", "replaced_at"}
COPIED_FIELDS = [field for field in get_fields(Version) if field.name not in PER_VERSION_COLUMNS]


def read_latest_version(database, file_id):
    query = Version.select(*COPIED_FIELDS).join(Entry, on=(Entry.version_id == Version.version_id))
    return database.run(query.where(Entry.entry_id == file_id).dicts().get)


@pytest.fixture
def original(database, alice):
    """A file in a folder, with a value in every copied column of its version.

    The upload fills all but `link_target`, `is_foreign` and `is_from_visitor`, which are set directly, and the mark
    that only a file request sets.
    """
    attributes = FileAttributes(modified_ns=5_000_000_000, creation_s=4, mode=0o640)
    request = replace(upload_request(alice, "a.txt", 7, parent_id=database.mkdir(alice, "docs")), attributes=attributes)
    database.run(upload_start.begin, upload_id := new_id(), request, [], HOUR, LIMITS)
    database.send(upload_id, 0, 7)
    result = database.run(
        upload_commit.commit,
        upload_id,
        [],
        "blake3:07",
        1,
        KEEP,
        checksums="MD5:07",
        s3_metadata="{}",
        claimed_by="key",
    )
    assert {name for name, value in read_latest_version(database, result.file_id).items() if not value} == {
        "link_target",
        "is_foreign",
        "is_from_visitor",
        "is_hidden_on_arrival",
    }
    database.run(Version.update(link_target="b", is_foreign=True, is_from_visitor=True).execute)
    return database.run(tree.resolve_entry, alice, result.file_id)


def copy_file(database, alice, file):
    return database.run(copying.copy, alice, file.entry_id, CopyTarget("", "copy"), LIMITS, KEEP).entry_id


def copy_parent_folder(database, alice, file):
    database.mkdir(alice, "another", file.parent_id)
    folder_id = database.run(copying.copy, alice, file.parent_id, CopyTarget("", "copy"), LIMITS, KEEP).entry_id
    return database.run(tree.find_live_child, folder_id, file.name).entry_id


def restore_version(database, alice, file):
    database.put(alice, file.name, 3, parent_id=file.parent_id)
    database.run(versions.restore, alice, file.entry_id, 1, None, KEEP)
    return file.entry_id


def save_over_other_file(database, alice, file):
    target = database.run(tree.resolve_entry, alice, database.put(alice, "other.txt", 3))
    database.run(saves.overwrite, alice, file, target, LIMITS, is_move=True)
    return target.entry_id


def save_like_editor(database, alice, file):
    target_id = database.put(alice, "other.txt", 3)
    editor = replace(alice, key=KeyScope("id", "an editor", is_confined=False, is_read_only=False))
    target = database.run(tree.resolve_entry, alice, target_id)
    database.run(saves.overwrite, editor, file, target, LIMITS, is_move=True)
    return target_id


@pytest.mark.parametrize(
    "change", [copy_file, copy_parent_folder, restore_version, save_over_other_file, save_like_editor]
)
def test_new_version_copies_every_column_from_original(database, alice, original, change):
    before = read_latest_version(database, original.entry_id)
    assert read_latest_version(database, change(database, alice, original)) == before
