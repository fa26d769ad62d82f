"""Check that the GitHub workflows are valid, have read-only permissions, and only run the project's own scripts."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

import pytest

from support.installed_programs import installed
from support.program import ROOT, run_to_end

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

WORKFLOWS = sorted((ROOT / ".github" / "workflows").iterdir())
ACTIONLINT = os.environ.get("TEST_ACTIONLINT", "actionlint")


def test_actionlint_accepts_the_workflows() -> None:
    result = run_to_end([installed(ACTIONLINT), *map(str, WORKFLOWS)], cwd=ROOT, text=True)
    assert result.returncode == 0, result.stdout + result.stderr


def test_workflows_only_run_commands_that_developers_can_run() -> None:
    text = "".join(path.read_text(encoding="utf-8") for path in WORKFLOWS)
    assert set(re.findall(r"\brun: (.*)", text)) == {".ci/run", "python3 scripts/build.py --release"}
    assert set(re.findall(r"\buses: ([^.].*)@", text)) == {"actions/checkout", "actions/upload-artifact"}


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.name)
def test_workflow_has_read_only_permissions(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    assert re.findall(r"permissions:.*\n(?: .*\n)*", text) == ["permissions:\n  contents: read\n"]
