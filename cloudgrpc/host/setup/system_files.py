"""Validate a new system file with the parser that will read it, before it replaces the existing file."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.system.fstab_check import FSTAB, find_invalid_lines
from cloudgrpc.errors import SetupFailed

if TYPE_CHECKING:
    from collections.abc import Callable

UNITS = Path("/etc/systemd/system")
CADDY = Path("/etc/caddy")

# A drop-in file can only be validated as part of a unit.
STUB_UNIT = "[Service]\nExecStart=/bin/true\n"


def check(path: Path, candidate: Path) -> None:
    """Validate the file `candidate`, which is next to `path` and about to replace it. Raises: SetupFailed.

    Only new errors count, so that a mistake in the admin's own lines doesn't block `setup`.
    """
    find_errors = _get_parser(path)
    errors = find_errors(candidate) if find_errors else []
    if find_errors and errors and path.exists():
        known_errors = find_errors(path)
        errors = [fault for fault in errors if fault not in known_errors]
    if errors:
        raise SetupFailed(
            reason=tr("{path} wasn't changed because the new version is invalid: {fault}", path=path, fault=errors[0])
        )


def _get_parser(path: Path) -> Callable[[Path], list[str]] | None:
    if path == FSTAB:
        return find_invalid_lines
    if path.is_relative_to(UNITS) and shutil.which("systemd-analyze"):
        return lambda file: find_unit_errors(path.relative_to(UNITS), file)
    if path.parent == CADDY and shutil.which("caddy"):
        return find_caddy_errors
    return None


def find_unit_errors(name: Path, file: Path) -> list[str]:
    """Return the settings that systemd would ignore or reject in a unit or drop-in file.

    `name` is the file's path relative to `UNITS`. The exit code is no help: it's 0 for an ignored line, and 1 if a
    program or another unit isn't installed yet.
    """
    with tempfile.TemporaryDirectory() as folder:
        unit = Path(folder, name.parts[0].removesuffix(".d"))
        unit.write_text(STUB_UNIT, encoding="utf-8")
        copy = Path(folder, name)
        copy.parent.mkdir(exist_ok=True)
        shutil.copyfile(file, copy)
        report = _run("systemd-analyze", "verify", "--man=no", str(unit)).stderr
    return re.findall(rf"(?im)^{re.escape(str(copy))}:\d+: (.*(?:ignoring|fatal|invalid|unbalanced).*)", report)


def find_caddy_errors(file: Path) -> list[str]:
    # `caddy validate` would also create the log files and the certificate store, as root.
    result = _run("caddy", "adapt", "--adapter", "caddyfile", "--config", str(file))
    if not result.returncode:
        return []
    last_line = result.stderr.strip().rpartition("\n")[2]
    # Remove the file name and line number, so that the same error is still recognised after lines are added.
    return [re.sub(rf"{re.escape(str(file))}(:\d+)?", "Caddyfile", last_line)]


def _run(*words: str) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"LC_ALL": "C.UTF-8"}
    return subprocess.run(  # noqa: S603
        words, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", env=environment, check=False
    )
