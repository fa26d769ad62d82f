"""Run a benchmark in `--tiny` mode, using the same command as a developer would."""

from __future__ import annotations

import subprocess
import sys

from support.processes.environment import clean_environment
from support.processes.installed_programs import search_path
from support.processes.program import ROOT

TIMEOUT_S = 540


def run_tiny(*words: str) -> str:
    """Run a benchmark and return the result it prints. Fail the test if the benchmark fails."""
    command = [sys.executable, str(ROOT / "scripts" / "bench.py"), "--tiny", *words]
    env = {**clean_environment(), "PATH": search_path()}

    # The script needs to import modules from its own folder.
    del env["PYTHONSAFEPATH"]
    with subprocess.Popen(
        command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as benchmark:
        try:
            result, progress = benchmark.communicate(timeout=TIMEOUT_S)
        finally:
            # If the benchmark is still running, SIGTERM makes it stop its servers and remove its folders.
            benchmark.terminate()
    assert benchmark.returncode == 0, progress
    return result
