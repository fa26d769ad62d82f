"""Detect a failed or interrupted `setup` run, and an /etc/fstab that would prevent the next boot."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.language import tr
from cloudgrpc.common.system.fstab_check import FSTAB, find_invalid_lines
from cloudgrpc.host.doctor.findings import make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.host.doctor.findings import DoctorFinding

SETUP_FOLDER = Path("/etc/cloudgrpc")

# Each command's marker file exists from its first change until it has started and checked the services.
UNFINISHED_MARKERS = {"setup": SETUP_FOLDER / "unfinished-drive", "setup node": SETUP_FOLDER / "unfinished-node"}


def run_checks(_config: Config) -> Iterator[DoctorFinding]:
    yield from _check_unfinished_runs()
    if SETUP_FOLDER.is_dir():
        yield from check_fstab(FSTAB)


def check_fstab(path: Path) -> Iterator[DoctorFinding]:
    for line in find_invalid_lines(path):
        yield make_problem(
            "setup",
            tr(
                "{fstab} has an invalid line that could prevent this machine from booting: {line}",
                fstab=path,
                line=line,
            ),
            tr("Before you reboot, run {cloudgrpc:setup} to repair the lines it added. Fix any other lines manually."),
        )


def _check_unfinished_runs() -> Iterator[DoctorFinding]:
    for command, marker in UNFINISHED_MARKERS.items():
        if os.path.lexists(marker):
            yield make_problem(
                "setup",
                tr("the last setup run hasn't finished"),
                tr(
                    "Run setup again with the same options (your progress will be kept): {command}",
                    command=format_command(command),
                ),
            )
