"""Check that mypy catches mistakes with queries, columns, events, warnings and errors."""

from __future__ import annotations

import re
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from support.processes.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path

IMPORTS = """\
from dataclasses import asdict
from cloudgrpc import errors
from cloudgrpc.core import event_kinds
from cloudgrpc.core.monitoring import admin_warnings
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import files, names, trash, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.prepared import insert_row, update_row
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.sharing.sharing import Terms
"""
# Each case has a correct line, the part to replace, the incorrect replacement, and the expected mypy error code.
CASES = [
    ('tree._list_ancestors(entry_id="a", email="b", moment=1)', "email=", "mail=", "call-arg"),
    ('tree._list_ancestors(entry_id="a", email="b", moment=1)', "=1", '="1"', "arg-type"),
    ("trash._list_trashed_before(1, 2)[0][1]", "[1]", "[2]", "misc"),
    ('tree._list_ancestors("a", "b", 1)[0].parent_id', "parent_id", "folder_id", "attr-defined"),
    ('files._select_newest("a")[0]["size_bytes"]', "size_bytes", "size", "typeddict-item"),
    ('Entry.update(name="a", parent="b")', "name=", "title=", "call-arg"),
    ('Entry.update(parent_id="b")', "parent_id", "name_id", "call-arg"),
    ('Entry.update({Entry.name: "a", Entry.mode: 1})', "Entry.name", "Entry.title", "attr-defined"),
    ('Entry.update({Entry.name: "a"})', "Entry.name", '"name"', "call-arg"),
    ('Entry.update(**names.name_columns("a"))', "Entry", "Version", "call-arg"),
    ('Entry.update(**names.name_columns("a"))', 'names.name_columns("a")', '{"name": "a"}', "call-arg"),
    ('Share.update(**asdict(Terms("read", None)))', "Share", "Entry", "call-arg"),
    ("[table.update(until_at=1) for table in (Share, Link)]", "until_at", "consent", "call-arg"),
    ('Entry.create(name="a")', "name", "title", "call-arg"),
    ('Entry.insert(name="a")', "name", "title", "call-arg"),
    ('update_row(Entry.entry_id, "a", mode=1)', "mode", "size_bytes", "call-arg"),
    ("insert_row(Version, size_bytes=1)", "size_bytes", "size", "call-arg"),
    (
        'events.record(event_kinds.AccessKeyRevoked(name="a", key_id="b"))',
        "AccessKeyRevoked",
        "KeyOver",
        "attr-defined",
    ),
    ("admin_warnings.DataLostWarning(count=1)", "DataLostWarning", "DataGone", "attr-defined"),
    ('errors.TooDeep(name="a", depth=2, most=1)', "depth=2, ", "", "call-arg"),
    ('errors.TooDeep(name="a", depth=2, most=1)', "=2", '="2"', "arg-type"),
]


@pytest.mark.release
def test_mypy_reports_each_mistake_and_accepts_correct_lines(tmp_path: Path) -> None:
    lines = IMPORTS.splitlines()
    expected = {}
    for correct, part, mistake, code in CASES:
        lines += [correct, correct.replace(part, mistake)]
        expected[len(lines)] = code
    (sample := tmp_path / "mistakes.py").write_text("\n".join(lines))
    command = [
        sys.executable,
        "-m",
        "mypy",
        "--follow-imports",
        "silent",
        "--cache-dir",
        ".mypy_cache/mistakes",
        sample,
    ]
    report = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    reported = re.findall(r"mistakes\.py:(\d+): error: .*\[([a-z-]+)\]$", report, re.MULTILINE)
    assert {int(line): code for line, code in reported} == expected, report
