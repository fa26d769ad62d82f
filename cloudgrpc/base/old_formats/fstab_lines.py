"""Repair the /etc/fstab lines that release 0.6.0 wrote for mount points with spaces, which prevent booting."""

from __future__ import annotations

import re

# Spaces that only align the columns are valid.
UNESCAPED_LINE = re.compile(
    r"(UUID=\S+) (/\S* +\S.*) (\S+ defaults,nofail,x-systemd\.device-timeout=0(?:,umask=077)? 0 [02])"
)


def repair(text: str) -> str:
    """Return the fstab text with the spaces in our own entries escaped.

    Release 0.6.0 didn't recognise its own unescaped entries, so there may be duplicates. Drop such an entry if its
    mount point also has a valid entry or a later one of ours.
    """
    valid_rows = [line.split() for line in text.splitlines() if not UNESCAPED_LINE.fullmatch(line)]
    taken_points = {row[1].rstrip("/") for row in valid_rows if len(row) > 1 and not row[0].startswith("#")}
    lines = []
    for line in reversed(text.splitlines()):
        fields = UNESCAPED_LINE.fullmatch(line)
        if not fields:
            lines.append(line)
            continue
        point = fields[2].replace("\\", r"\134").replace(" ", r"\040").replace("\t", r"\011")
        if point not in taken_points:
            taken_points.add(point)
            lines.append(f"{fields[1]} {point} {fields[3]}")
    lines.reverse()
    return text if lines == text.splitlines() else "".join(f"{line}\n" for line in lines)
