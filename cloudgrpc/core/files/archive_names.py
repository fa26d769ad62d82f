"""Choose names for the files in an archive, so that every system can extract it, and only into the chosen folder.

Names in the drive may contain everything but slashes. Windows takes a backslash for a slash and C: for a disk, ignores
dots and spaces at the end, refuses some characters and names, and takes A.txt and a.txt for the same file.
"""

from __future__ import annotations

import re

from cloudgrpc.core.files.paths import free_name, name_key

REFUSED = re.compile(r'[\\:*?"<>|\x00-\x1f]|[. ]\Z')
DEVICE = re.compile(r"\A(CON|PRN|AUX|NUL|COM[0-9]|LPT[0-9])(?=\.|\Z)", re.IGNORECASE)


def portable(name: str) -> str:
    """Return the name with `_` in place of what some systems refuse."""
    return DEVICE.sub(r"_\1", REFUSED.sub("_", name), count=1) if name else "_"


class FolderNames:
    """The names in one folder of an archive."""

    def __init__(self) -> None:
        self._taken: set[str] = set()

    def add(self, name: str) -> str:
        """Return the name under which to store an entry. Equal names are numbered."""
        chosen = portable(name)
        if _key(chosen) in self._taken:
            chosen = free_name(chosen, lambda candidate: _key(candidate) in self._taken)
        self._taken.add(_key(chosen))
        return chosen


def _key(name: str) -> str:
    return name_key(name).casefold()
