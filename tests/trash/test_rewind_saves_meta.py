"""Test that rewinding an editor's save restores the document's previous content, however the editor saved it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, files, saves, storage_use, tree
from support.metadata.meta_database import LIMITS, Meta
from trash.test_rewind_meta import read_tree, rewind

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

NAME = "report.txt"
BACKUP_NAME = "report.txt~"
TEMPORARY_NAME = "report.txt.tmp"
OLD_BYTES = 3
NEW_BYTES = 5


@dataclass(frozen=True)
class Editor:
    """A program that works on a mounted drive with an access key."""

    database: Meta
    person: Caller

    def write(self, name: str) -> str:
        return self.database.put(self.person, name, NEW_BYTES)

    def rename(self, file_id: str, name: str) -> None:
        self.database.run(saves.move, self.person, file_id, changes.MoveTarget(None, name), LIMITS)

    def delete(self, file_id: str) -> None:
        self.database.run(saves.delete, self.person, file_id, changes.NO_CONDITIONS, LIMITS)

    def move_over(self, source_id: str, target_id: str) -> None:
        source = self.database.read(tree.resolve_entry, self.person, source_id)
        target = self.database.read(tree.resolve_entry, self.person, target_id)
        self.database.run(saves.overwrite, self.person, source, target, LIMITS, is_move=True)

    def find(self, name: str) -> str:
        return self.database.read(tree.find_live_child, self.person.root_id, name).entry_id


def move_temporary_file_over_document(editor: Editor, document_id: str) -> None:
    editor.move_over(editor.write(TEMPORARY_NAME), document_id)


def delete_document_then_rename_temporary_file(editor: Editor, document_id: str) -> None:
    temporary_id = editor.write(TEMPORARY_NAME)
    editor.delete(document_id)
    editor.rename(temporary_id, NAME)


def keep_backup_and_write_new_file(editor: Editor, document_id: str) -> None:
    editor.rename(document_id, BACKUP_NAME)
    editor.write(NAME)


def write_new_file_then_delete_backup(editor: Editor, document_id: str) -> None:
    keep_backup_and_write_new_file(editor, document_id)
    editor.delete(editor.find(BACKUP_NAME))


def swap_in_temporary_file_then_delete_backup(editor: Editor, document_id: str) -> None:
    temporary_id = editor.write(TEMPORARY_NAME)
    editor.rename(document_id, BACKUP_NAME)
    editor.rename(temporary_id, NAME)
    editor.delete(editor.find(BACKUP_NAME))


@pytest.fixture
def editor(database: Meta, alice: Caller) -> Editor:
    database.run(access_keys.create, alice.account_id, AccessKeyOptions("mount"), "digest", LIMITS)
    return Editor(database, database.read(access_key_auth.find, "digest"))


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "save",
    [
        move_temporary_file_over_document,
        delete_document_then_rename_temporary_file,
        keep_backup_and_write_new_file,
        write_new_file_then_delete_backup,
        swap_in_temporary_file_then_delete_backup,
    ],
)
def test_rewind_reverts_editor_save_and_undo_brings_it_back(
    database: Meta, alice: Caller, editor: Editor, save: Callable[[Editor, str], None]
) -> None:
    document_id = database.put(alice, NAME, OLD_BYTES)
    before = read_tree(database, alice.root_id)
    restore_point = database.run(now)
    save(editor, document_id)
    after = read_tree(database, alice.root_id)
    assert editor.find(NAME) == document_id
    assert database.read(files.find_file, alice, document_id).size_bytes == NEW_BYTES

    assert rewind(database, alice, "", restore_point)["reverted"] == [f"/{NAME}"]
    assert read_tree(database, alice.root_id) == before
    assert database.read(storage_use.get_breakdown, alice).total_files == 1

    rewind(database, alice, "", moment=None)
    assert read_tree(database, alice.root_id) == after
    database.check_consistency(alice)


def test_rewind_to_middle_of_save_restores_document_under_its_backup_name(
    database: Meta, alice: Caller, editor: Editor
) -> None:
    document_id = database.put(alice, NAME, OLD_BYTES)
    editor.rename(document_id, BACKUP_NAME)
    during = read_tree(database, alice.root_id)
    restore_point = database.run(now)
    editor.write(NAME)
    assert editor.find(NAME) == document_id

    rewind(database, alice, "", restore_point)
    assert read_tree(database, alice.root_id) == during
    database.check_consistency(alice)
