"""Find errors in /etc/fstab or a similar file using the system's own parser, `findmnt --verify`."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

FSTAB = Path("/etc/fstab")


def find_invalid_lines(path: Path) -> list[str]:
    """Return the lines that can't be parsed. systemd misreads these, which can prevent the next boot.

    A line for a missing disk is valid, even though findmnt reports it too.
    """
    findmnt = shutil.which("findmnt")
    if not (findmnt and path.exists()):
        return []
    command = [findmnt, "--verify", "--tab-file", str(path)]
    report = subprocess.run(command, capture_output=True, env=os.environ | {"LC_ALL": "C"}, check=False).stderr  # noqa: S603
    lines = path.read_bytes().split(b"\n")
    numbers = re.findall(rb"parse error at line (\d+)", report)
    return [lines[int(number) - 1].decode(errors="replace").strip() for number in numbers]
