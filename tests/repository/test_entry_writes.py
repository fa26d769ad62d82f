"""Check that only `gateway/meta/files/entry_updates.py` changes an entry's folder, name or version.

That module handles the side effects of those changes.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

META = Path(__file__).resolve().parents[2] / "cloudgrpc" / "gateway" / "meta"
COLUMNS = {"parent", "parent_id", "name", "name_key", "version_id", "trashed_at", "trashed_from_id", "purged_at"}
SQL_UPDATE = re.compile(r'\bUPDATE\s+"?entry"?\s+SET\b(.*?)(?:\bWHERE\b|\bFROM\b|$)', re.IGNORECASE | re.DOTALL)
ALLOWED = (
    "files/entry_updates.py",
    # Migrations can't import the program.
    "migrations/",
    # An export works on a temporary copy of the database.
    "export/snapshot.py",
)


def find_writes(source: str) -> list[int]:
    """Return the line numbers of code that may write to any of `COLUMNS` in an existing entry."""
    nodes = list(ast.walk(ast.parse(source)))
    calls = [node for node in nodes if isinstance(node, ast.Call)]
    saved = {ast.unparse(call.func).removesuffix(".save") for call in calls if ast.unparse(call.func).endswith(".save")}
    lines = [call.lineno for call in calls if is_writing_call(call)]
    for node in nodes:
        match node:
            case ast.Attribute(ctx=ast.Store()) if node.attr in COLUMNS and ast.unparse(node.value) in saved:
                lines.append(node.lineno)
            case ast.Constant(value=str() as text) if is_writing_sql(text):
                lines.append(node.lineno)
    return sorted(lines)


def is_writing_call(call: ast.Call) -> bool:
    function = ast.unparse(call.func)
    # `keyword.arg` is None for `**columns`, which could include any column.
    names_column = any(keyword.arg is None or keyword.arg in COLUMNS for keyword in call.keywords)
    if function.rpartition(".")[2] == "update_row":
        return ast.unparse(call.args[0]).startswith("Entry.") and names_column
    if function == "Entry.update":
        return names_column or bool(call.args)
    is_upsert = function.startswith("Entry.insert") and function.endswith((".on_conflict", ".on_conflict_replace"))
    return is_upsert or function in {"Entry.replace", "Entry.replace_many", "Entry.bulk_update", "Entry.set_by_id"}


def is_writing_sql(text: str) -> bool:
    return any(COLUMNS.intersection(re.findall(r'(\w+)"?\s*=', clause)) for clause in SQL_UPDATE.findall(text))


def test_only_entry_updates_writes_folder_name_or_version() -> None:
    writes = [
        f"{path.relative_to(META)}:{line}"
        for path in sorted(META.rglob("*.py"))
        if not path.relative_to(META).as_posix().startswith(ALLOWED)
        for line in find_writes(path.read_text(encoding="utf-8"))
    ]
    assert writes == [], "Use entry_updates.apply() instead."


@pytest.mark.parametrize(
    "source",
    [
        "Entry.update(parent=None).execute()",
        "Entry.update(**name_columns(name))",
        "Entry.update({Entry.name: name})",
        "prepared.update_row(Entry.entry_id, file_id, version_id=version_id)",
        "update_row(Entry.entry_id, file_id, **columns)",
        "Entry.insert(**columns).on_conflict(update=columns)",
        "Entry.bulk_update(entries, [Entry.name])",
        "entry.name = name; entry.save()",
        "execute_sql(f'UPDATE entry SET stamp = 1, parent_id = {mark} WHERE entry_id = {mark}')",
    ],
)
def test_entry_write_check_detects_each_form_of_update(source: str) -> None:
    assert find_writes(source) == [1]


@pytest.mark.parametrize(
    "source",
    [
        "Entry.update(is_hidden=True).where(Entry.name == name)",
        "Entry.create(parent=folder_id, name=name)",
        "update_row(Album.album_id, album_id, name=name)",
        "execute_sql('UPDATE entry SET sort_key = ? WHERE name = ?')",
    ],
)
def test_entry_write_check_allows_inserts_and_other_columns(source: str) -> None:
    assert find_writes(source) == []
