"""Check whether the system libraries bundled in the executable, such as OpenSSL and SQLite, are outdated.

System updates don't affect the bundled copies; only a new build does. `MANIFEST_PATH` is written by
scripts/system_libraries.py.
"""

from __future__ import annotations

import hashlib
import time
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.language import tr
from cloudgrpc.host.doctor.findings import make_note, make_ok

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.host.doctor.findings import DoctorFinding

# This file only exists in a built executable.
MANIFEST_PATH = Path(__file__).with_name("system-libraries.json")

# Debian patches at least one of these libraries several times a year.
MAX_AGE_S = 365 * 86400

# A Python update alone changes about 25 libraries.
MAX_NAMES_SHOWN = 4


class BundledLibrary(msgspec.Struct, frozen=True):
    """A system library file as it was at build time. A packaged file's date is its package's release date."""

    path: str
    sha256: str
    modified_s: int


def check_build(record: Path = MANIFEST_PATH) -> Iterator[DoctorFinding]:
    if not record.exists():
        return
    libraries = msgspec.json.decode(record.read_bytes(), type=list[BundledLibrary])
    names = [Path(library.path).name for library in libraries if _has_update(library)]
    if len(names) > MAX_NAMES_SHOWN:
        names = [*names[:MAX_NAMES_SHOWN], "…"]
    newest_s = max((library.modified_s for library in libraries), default=0)
    advice = tr(
        "Update the system. Then install a newer release, or run this in your clone of the repository: sudo python3 "
        "scripts/run.py upgrade"
    )
    if names:
        message = tr("outdated: the system has newer versions of {names}", names=", ".join(names))
        yield make_note("build", message, advice)
    elif libraries and time.time() - newest_s > MAX_AGE_S:
        message = tr("outdated: the bundled libraries are over a year old")
        yield make_note("build", message, advice)
    else:
        yield make_ok("build", tr("no newer libraries found on this system"))


def _has_update(library: BundledLibrary) -> bool:
    path = Path(library.path)
    try:
        is_newer = int(path.stat().st_mtime) > library.modified_s
        return is_newer and hashlib.sha256(path.read_bytes()).hexdigest() != library.sha256
    except OSError:
        # The executable was built on a different kind of system.
        return False
