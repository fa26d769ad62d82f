"""Check whether an executable's copies of the system's libraries, such as OpenSSL and SQLite, are outdated.

An update of the system does not reach these copies. Only a new build does. scripts/system_libraries.py writes RECORD.
"""

from __future__ import annotations

import hashlib
import time
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.doctor.findings import note, ok
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.doctor.findings import Finding

# Only an executable has this file.
RECORD = Path(__file__).with_name("system-libraries.json")

# Debian mends at least one of the libraries several times in a year.
MAX_AGE_S = 365 * 86400


class Library(msgspec.Struct, frozen=True):
    """A file of the system as the build found it. A package gives its files the date of its own release."""

    path: str
    sha256: str
    modified_s: int


def judge_build(record: Path = RECORD) -> Iterator[Finding]:
    if not record.exists():
        return
    libraries = msgspec.json.decode(record.read_bytes(), type=list[Library])
    names = ", ".join(Path(library.path).name for library in libraries if _has_update(library))
    newest_s = max((library.modified_s for library in libraries), default=0)
    advice = tr(
        "Update the system. Then install a newer release, or run this in your clone of the repository: sudo python3 "
        "scripts/run.py upgrade"
    )
    if names:
        words = tr("outdated: the system has newer versions of {names}", names=names)
        yield note("build", words, advice)
    elif libraries and time.time() - newest_s > MAX_AGE_S:
        words = tr("outdated: the bundled libraries are over a year old")
        yield note("build", words, advice)
    else:
        yield ok("build", tr("no newer libraries found on this system"))


def _has_update(library: Library) -> bool:
    path = Path(library.path)
    try:
        is_newer = int(path.stat().st_mtime) > library.modified_s
        return is_newer and hashlib.sha256(path.read_bytes()).hexdigest() != library.sha256
    except OSError:
        # The executable was built on another kind of system.
        return False
