"""Test which checks `scripts/test.py` runs, and the CPU time that it reports."""

import runpy
import subprocess
import sys
import tomllib

import pytest

from support.processes.program import ROOT
from support.runs.cpu_time import CpuMeter

pytestmark = pytest.mark.quick

BUSY_S = 0.3
BUSY_PROGRAM = f"""
import sys, time
while time.process_time() < {BUSY_S}: pass
print(flush=True)
sys.stdin.read()
"""


def test_ci_runs_every_check_once(monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path])
    script = runpy.run_path(str(ROOT / "scripts" / "test.py"))
    select_checks, all_checks = script["select_checks"], script["list_checks"]()
    assert sorted([*select_checks(is_ci=False), *select_checks(is_ci=True)]) == sorted(all_checks)
    assert "mypy" not in select_checks(is_ci=False)


def test_modules_that_need_full_coverage_exist():
    """coverage silently ignores a module that has moved."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    assert [path for path in settings["tool"]["coverage"]["run"]["include"] if not (ROOT / path).is_file()] == []


@pytest.mark.lengthy
@pytest.mark.parametrize("has_exited", [False, True])
def test_cpu_time_includes_child_processes(has_exited):
    meter = CpuMeter()
    meter.take_seconds()
    with subprocess.Popen([sys.executable, "-c", BUSY_PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        if has_exited:
            child.communicate()
        # The kernel counts in hundredths of a second, and rounds each counter down.
        assert meter.take_seconds() > BUSY_S - 0.05
