"""Record the system libraries that a build bundles, such as OpenSSL and SQLite, so that updates can be detected.

build.py rebuilds when one of them changes. The record is included in the executable, where `cloudgrpc doctor` reads it.
"""

from __future__ import annotations

import hashlib
import json
from pathlib import Path
from typing import TYPE_CHECKING

from environment import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterable

RECORD = ROOT / "build" / "system-libraries.json"


def write(sources: Iterable[str], record: Path = RECORD) -> None:
    """Record the executable's binary files that don't come from the locked packages or the build itself."""
    paths = [Path(source) for source in sorted(sources)]
    libraries = [
        {"path": str(path), "sha256": _sha256(path), "modified_s": int(path.stat().st_mtime)}
        for path in paths
        if "site-packages" not in path.parts and not path.is_relative_to(ROOT)
    ]
    record.write_text(json.dumps(libraries, indent=1), "utf-8")


def recorded_digest(record: Path = RECORD) -> str:
    """Return a digest of the libraries as they were at the last build."""
    return _combine_digests(library["sha256"] for library in json.loads(record.read_bytes()))


def current_digest(record: Path = RECORD) -> str:
    """Return a digest of the same libraries as they are now. Raises: OSError if one is missing."""
    return _combine_digests(_sha256(Path(library["path"])) for library in json.loads(record.read_bytes()))


def _combine_digests(digests: Iterable[str]) -> str:
    return hashlib.sha256(" ".join(digests).encode()).hexdigest()


def _sha256(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()
