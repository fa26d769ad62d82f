"""Check which tests each tier selects, and what happens when a test needs a program that isn't installed."""

from __future__ import annotations

import os
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from support.processes.installed_programs import installed
from support.processes.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

MARKED_TESTS = """
import pytest
mark = pytest.mark

def test_plain(): ...
@mark.quick
@mark.parametrize("engine", ["sqlite", "postgres"])
def test_quick(engine): ...
@mark.quick
@mark.both_databases
def test_locks(database): ...
def test_cluster(anna): ...
@mark.quick
@mark.parametrize("database", ["postgres"], indirect=True)
def test_only_on(database): ...
@mark.quick
@mark.lengthy
def test_lengthy(): ...
@mark.story
def test_story(): ...
@mark.slow
def test_slow(): ...
@mark.slow
@mark.sample
@mark.parametrize("case", [pytest.param(0, marks=mark.soak), 1, 2])
def test_sample(case): ...
@mark.executable
def test_executable(): ...
@mark.release
def test_wine(): ...
"""
DEFAULT = {"quick[sqlite]", "locks[sqlite]", "story"}
CI = {"plain", "lengthy", "locks[postgres]", "cluster[sqlite]", "only_on[postgres]", "sample[1]"}
RELEASE = {"slow", "quick[postgres]", "cluster[postgres]", "sample[2]", "executable", "wine"}


def run_pytest(folder, words):
    command = [sys.executable, "-m", "pytest", "-c", ROOT / "pyproject.toml", "--rootdir=.", "-p", "conftest"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "tests")}
    return subprocess.run(
        [*command, "-o", "testpaths=.", *words],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )


def collect(folder, words):
    """Return the names of the tests in `folder` that these pytest arguments select, in run order."""
    result = run_pytest(folder, ["--co", *words])
    assert result.returncode == 0, result.stdout + result.stderr
    return [line.partition("::test_")[2] for line in result.stdout.splitlines() if "::" in line]


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ([], DEFAULT),
        (["--ci"], CI),
        (["--release"], RELEASE),
        (["--soak"], DEFAULT | CI | RELEASE - {"executable"} | {"sample[0]"}),
        (["test_marked.py"], DEFAULT | CI | RELEASE),
        (["-k", "test_slow"], {"slow"}),
    ],
    ids=["default", "ci", "release", "soak", "path", "name"],
)
def test_tier_selects_tests_by_marker(tmp_path: Path, words: list[str], expected: set[str]) -> None:
    (tmp_path / "test_marked.py").write_text(MARKED_TESTS)
    assert set(collect(tmp_path, words)) == expected


def test_ci_runs_the_slow_tests_of_critical_topics(tmp_path):
    (tmp_path / "tests" / "payments").mkdir(parents=True)
    (tmp_path / "tests" / "payments" / "test_marked.py").write_text(MARKED_TESTS)
    assert set(collect(tmp_path, ["--ci"])) == CI | {"slow", "sample[2]"}


def test_files_with_longest_tests_run_first_and_are_not_split(tmp_path):
    for mark in ("quick", "release", "slow", "soak"):
        tests = [f"@pytest.mark.{mark}\ndef test_{mark}(): ..."]
        if mark == "release":
            tests.insert(0, "def test_beside_release(): ...")
        (tmp_path / f"test_{mark}.py").write_text("\n".join(["import pytest", *tests]))
    assert collect(tmp_path, ["--soak"]) == ["beside_release", "release", "soak", "slow", "quick"]


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip.Exception), ("true", pytest.fail.Exception)])
def test_missing_program_skips_test_locally_and_fails_it_in_ci(
    monkeypatch: pytest.MonkeyPatch, ci: str, outcome: type[BaseException]
) -> None:
    monkeypatch.setenv("CI", ci)
    with pytest.raises((pytest.skip.Exception, pytest.fail.Exception), match="needs no-such-program") as caught:
        installed("no-such-program")
    assert caught.type is outcome
