"""Check that the GitHub workflows are valid, and only publish tested releases with the least permissions."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

import pytest

from support.processes.installed_programs import installed
from support.processes.program import ROOT, run_to_end

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

WORKFLOWS = sorted((ROOT / ".github" / "workflows").iterdir())
ACTIONLINT = os.environ.get("TEST_ACTIONLINT", "actionlint")


def test_actionlint_accepts_the_workflows() -> None:
    result = run_to_end([installed(ACTIONLINT), *map(str, WORKFLOWS)], cwd=ROOT, text=True)
    assert result.returncode == 0, result.stdout + result.stderr


def read_jobs(name: str) -> dict[str, str]:
    """Return the text of each job in a workflow."""
    jobs = (ROOT / ".github" / "workflows" / name).read_text(encoding="utf-8").partition("\njobs:\n")[2]
    return dict(re.findall(r"(?m)^  ([\w-]+):\n((?:    .*\n|\n)*)", jobs))


def test_workflows_only_use_actions_from_github() -> None:
    text = "".join(path.read_text(encoding="utf-8") for path in WORKFLOWS)
    assert set(re.findall(r"\buses: ([^.]\w*)/", text)) == {"actions"}


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.name)
def test_workflow_is_read_only_by_default(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    assert re.findall(r"(?m)^permissions:.*\n(?: .*\n)*", text) == ["permissions:\n  contents: read\n"]


def test_only_publishing_jobs_can_write_and_they_have_no_checkout() -> None:
    jobs = {name: job for path in WORKFLOWS for name, job in read_jobs(path.name).items() if "permissions:" in job}
    permissions = {name: re.findall(r"(\S+): (?:write|read)", job) for name, job in jobs.items()}
    assert permissions == {
        "publish-image": ["packages"],
        "publish-release": ["contents"],
        "publish-manual": ["pages", "id-token"],
    }
    assert not any("checkout" in job for job in jobs.values())


def test_release_is_published_only_after_every_release_part_has_passed() -> None:
    jobs = read_jobs("release.yml")
    (parts,) = re.findall(r"all_parts=\((.*)\)", (ROOT / ".ci" / "run").read_text(encoding="utf-8"))
    assert f"part: [{', '.join(parts.split())}]" in jobs["release-test"]
    assert "needs: test\n" in jobs["release-test"]
    assert "needs: [release-test, build, build-image]" in jobs["publish-image"]
    assert "needs: publish-image" in jobs["publish-release"]


def test_dry_run_skips_only_the_jobs_that_can_write_even_on_a_tag() -> None:
    text = (ROOT / ".github" / "workflows" / "release.yml").read_text(encoding="utf-8")
    assert '\non:\n  push:\n    tags: ["v*"]\n  workflow_dispatch:\n\n' in text
    for name, job in read_jobs("release.yml").items():
        expected = ["github.event_name == 'push'"] if "permissions:" in job else []
        assert re.findall(r"(?m)^    if: (.*)", job) == expected, name


def test_dry_run_on_a_branch_does_not_compare_its_name_with_the_version() -> None:
    (step,) = [step for step in read_jobs("release.yml")["build"].split("\n      - ") if "GITHUB_REF_NAME" in step]
    assert "if: github.ref_type == 'tag'\n" in step


def test_loop_device_nodes_are_created_before_the_tests_run() -> None:
    assert re.search(r'(?s)mknod [^\n]*"/dev/loop.*- run: \.ci/run', read_jobs("test.yml")["test"])
