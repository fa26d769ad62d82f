"""Name the files in an archive so that it can be extracted on any system, and only into the chosen folder.

Names in the drive may contain anything except slashes. Windows treats a backslash as a slash and C: as a disk, ignores
trailing dots and spaces, rejects some characters and names, and treats A.txt and a.txt as the same file.
"""

from __future__ import annotations

import re

from cloudgrpc.core.files.paths import find_free_name, name_key

INVALID_CHARACTERS = re.compile(r'[\\:*?"<>|\x00-\x1f]|[. ]\Z')
DEVICE_NAME = re.compile(r"\A(CON|PRN|AUX|NUL|COM[0-9]|LPT[0-9])(?=\.|\Z)", re.IGNORECASE)


def make_portable(name: str) -> str:
    """Return the name with `_` in place of anything that some systems reject."""
    return DEVICE_NAME.sub(r"_\1", INVALID_CHARACTERS.sub("_", name), count=1) if name else "_"


class FolderNames:
    """The names in one folder of an archive."""

    def __init__(self) -> None:
        self._taken: set[str] = set()

    def add(self, name: str) -> str:
        """Return the name to store an entry under. Duplicate names are numbered."""
        chosen = make_portable(name)
        if _key(chosen) in self._taken:
            chosen = find_free_name(chosen, lambda candidate: _key(candidate) in self._taken)
        self._taken.add(_key(chosen))
        return chosen


def _key(name: str) -> str:
    return name_key(name).casefold()
