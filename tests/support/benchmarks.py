"""Run a benchmark at its tiny size, with the command that a developer types."""

from __future__ import annotations

import subprocess
import sys

from support.installed import search_path
from support.processes.environment import clean_environment
from support.program import ROOT

TIMEOUT_S = 540


def run_tiny(*words: str) -> str:
    """Return what the benchmark prints as its result. Fail the test if the benchmark fails."""
    command = [sys.executable, str(ROOT / "scripts" / "bench.py"), "--tiny", *words]
    variables = {**clean_environment(), "PATH": search_path()}

    # A script imports the modules beside it.
    del variables["PYTHONSAFEPATH"]
    with subprocess.Popen(
        command, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as benchmark:
        try:
            result, progress = benchmark.communicate(timeout=TIMEOUT_S)
        finally:
            # On SIGTERM, a benchmark that still runs stops its servers and removes its folders.
            benchmark.terminate()
    assert benchmark.returncode == 0, progress
    return result
