"""Check that tests still pass when the run starts with signals ignored, as under nohup or in a script's
background job.
"""

from __future__ import annotations

import os
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from support.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

IGNORING = "trap '' HUP INT QUIT TERM USR1; exec \"$@\""
TEST = """
import os, signal, subprocess, sys

IGNORED = "import signal; print([n.name for n in signal.valid_signals() if signal.getsignal(n) is signal.SIG_IGN])"

def test_signals():
    os.kill(os.getpid(), signal.SIGHUP)  # the run itself goes on
    assert subprocess.check_output([sys.executable, "-c", IGNORED], text=True) == "['SIGPIPE', 'SIGXFSZ']\\n"
"""


def test_what_a_test_starts_heeds_the_signals_that_its_run_ignores(tmp_path: Path) -> None:
    test = tmp_path / "test_signals.py"
    test.write_text(TEST)
    run = [sys.executable, "-m", "pytest", "-c", str(ROOT / "pyproject.toml"), "-p", "conftest", str(test)]
    ran = subprocess.run(
        ["sh", "-c", IGNORING, "sh", *run],
        env={**os.environ, "PYTHONPATH": str(ROOT / "tests")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
