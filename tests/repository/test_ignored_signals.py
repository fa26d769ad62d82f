"""Check that tests still pass when the run starts with signals ignored, as under nohup or in a script's
background job.
"""

from __future__ import annotations

import os
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from support.processes.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

IGNORE_SIGNALS_SCRIPT = "trap '' HUP INT QUIT TERM USR1; exec \"$@\""
TEST = """
import os, signal, subprocess, sys

IGNORED = "import signal; print([n.name for n in signal.valid_signals() if signal.getsignal(n) is signal.SIG_IGN])"

def test_signals():
    os.kill(os.getpid(), signal.SIGHUP)  # the run itself goes on
    assert subprocess.check_output([sys.executable, "-c", IGNORED], text=True) == "['SIGPIPE', 'SIGXFSZ']\\n"
"""


def test_subprocesses_do_not_inherit_signals_ignored_by_test_run(tmp_path: Path) -> None:
    test = tmp_path / "test_signals.py"
    test.write_text(TEST)
    run = [sys.executable, "-m", "pytest", "-c", str(ROOT / "pyproject.toml"), "-p", "conftest", str(test)]
    result = subprocess.run(
        ["sh", "-c", IGNORE_SIGNALS_SCRIPT, "sh", *run],
        env={**os.environ, "PYTHONPATH": str(ROOT / "tests")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
