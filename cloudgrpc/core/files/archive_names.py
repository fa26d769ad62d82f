"""Name the files in an archive so that it can be extracted on any system, and only into the chosen folder.

Names in the drive may contain anything except slashes. Windows treats a backslash as a slash and C: as a disk, ignores
trailing dots and spaces, rejects some characters and names, and treats A.txt and a.txt as the same file.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import find_free_name, name_key

if TYPE_CHECKING:
    from collections.abc import Sequence

INVALID_CHARACTERS = re.compile(r'[\\:*?"<>|\x00-\x1f]|[. ]\Z')
DEVICE_NAME = re.compile(r"\A(CON|PRN|AUX|NUL|COM[0-9]|LPT[0-9])(?=\.|\Z)", re.IGNORECASE)


def make_portable(name: str) -> str:
    """Return the name with `_` in place of anything that some systems reject."""
    return DEVICE_NAME.sub(r"_\1", INVALID_CHARACTERS.sub("_", name), count=1) if name else "_"


class FolderNames:
    """The names in one folder of an archive."""

    def __init__(self) -> None:
        self._taken: set[str] = set()

    def add_all(self, names: Sequence[str]) -> list[str]:
        """Return the names to store entries under. Duplicate names are numbered.

        Valid names are reserved first, so an entry that has to be renamed never takes another entry's name.
        """
        is_reserved = [self._reserve(name) for name in names]
        return [name if is_kept else self._rename(name) for name, is_kept in zip(names, is_reserved, strict=True)]

    def _reserve(self, name: str) -> bool:
        key = _key(name)
        if key in self._taken or make_portable(name) != name:
            return False
        self._taken.add(key)
        return True

    def _rename(self, name: str) -> str:
        chosen = make_portable(name)
        if _key(chosen) in self._taken:
            chosen = find_free_name(chosen, lambda candidate: _key(candidate) in self._taken)
        self._taken.add(_key(chosen))
        return chosen


def _key(name: str) -> str:
    return name_key(name).casefold()
