"""Run a test cluster's server with extra controls that tests need but the program doesn't provide.

They're configured with environment variables:

    TEST_CLOCK_FOLDER    the folder for the shifted clock that the process uses
    TEST_ROUNDS_SOCKET   the socket on which a gateway accepts requests to run maintenance
    TEST_ROW_LIMIT_LOG   the file in which a gateway logs transactions that changed too many rows
    TEST_LAUNCHER        a Python file to run afterwards, instead of `-m cloudgrpc`
"""

from __future__ import annotations

import os
import runpy
import sys
from pathlib import Path

CLOCK_FOLDER = "TEST_CLOCK_FOLDER"
ROUNDS_SOCKET = "TEST_ROUNDS_SOCKET"
ROW_LIMIT_LOG = "TEST_ROW_LIMIT_LOG"
INNER_LAUNCHER = "TEST_LAUNCHER"


def main() -> None:
    sys.path.append(str(Path(__file__).resolve().parents[2]))
    if CLOCK_FOLDER in os.environ:
        from support.clusters import moved_clock

        moved_clock.install(Path(os.environ[CLOCK_FOLDER]))
    if ROUNDS_SOCKET in os.environ:
        from support.processes import maintenance_runs

        maintenance_runs.install(Path(os.environ[ROUNDS_SOCKET]))
    if ROW_LIMIT_LOG in os.environ:
        from support.metadata import row_limit

        row_limit.install(Path(os.environ[ROW_LIMIT_LOG]))
    if INNER_LAUNCHER in os.environ:
        runpy.run_path(os.environ[INNER_LAUNCHER], run_name="__main__")
    else:
        runpy.run_module("cloudgrpc", run_name="__main__")


if __name__ == "__main__":
    main()
