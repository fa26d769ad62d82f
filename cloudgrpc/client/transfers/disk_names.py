"""Decide which names of the drive a local folder cannot hold.

The drive allows nearly every name, and tells "a" from "A". On Windows, `..\\x` or `C:x` would lead out of the folder,
and there and on most Macs one of two names would replace the other's file. The disk itself is asked, because a stick
with FAT behaves like Windows on Linux, too. That happens only when a name is in doubt.
"""

from __future__ import annotations

import os
import re
import sys
import unicodedata
from collections import Counter
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.system import files

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable
    from pathlib import Path

FORBIDDEN = re.compile(r'[\\:*?"<>|]')
DEVICE = re.compile(r"(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9¹²³]) *(\..*)?", re.IGNORECASE)

# HFS+, the file system of older Macs, ignores these characters in names.
UNSEEN = re.compile("[\u200c-\u200f\u202a-\u202e\u206a-\u206f\ufeff]")

# The name of a partial file is about this much longer than that of its file.
PART_LETTERS = 20

NO_LINKS = "symlinks aren't supported on Windows"


def folded(name: str) -> str:
    """Return one form for all names that a disk which ignores case and the encoding of accents may take for equal."""
    if name.isascii():
        return name.lower()
    return unicodedata.normalize("NFD", UNSEEN.sub("", unicodedata.normalize("NFD", name)).upper().casefold())


def windows_fault(name: str) -> str:
    """Return why the disks of Windows cannot hold a name, or ""."""
    if found := FORBIDDEN.search(name):
        return f"names on this disk can't contain {found[0]}"
    if name.endswith((".", " ")):
        return "names on this disk can't end with a dot or a space"
    return "Windows reserves this name for a device" if DEVICE.fullmatch(name) else ""


def names_in(folder: Path) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208 - only the names are needed
    except (OSError, ValueError):
        return []


class DiskFolder:
    """A local folder, which need not exist yet. Each fault completes the words "was skipped, because"."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def faults(self, names: Collection[str], present: Iterable[str]) -> dict[str, str]:
        """Return those of `names` that cannot be written beside each other and the `present` ones, with the reasons.

        Of several names that the disk cannot tell apart, the present one wins, or else the first in Unicode's order.
        """
        present_keys = {name_key(name) for name in present}
        new_names = [name for name in names if name_key(name) not in present_keys]

        faults = {}
        for name in new_names:
            if fault := self.fault(name):
                faults[name] = fault

        winners_by_folded_name = {folded(name): name for name in present_keys}
        for name in sorted(new_names):
            if name in faults:
                continue
            winner = winners_by_folded_name.setdefault(folded(name), name)
            if winner != name and self.ignores_case:
                faults[name] = twin_words(winner)
        return faults

    def excuses(self, names: Collection[str], missing: Iterable[str]) -> dict[str, str]:
        """Return those `missing` names that this disk could not hold, each with the reason.

        `names` are all names in the drive's folder, and `missing` those that the local folder lacks. A sync must not
        take such an absence for a deletion.
        """
        counts = Counter(map(folded, names))
        excuses = {}
        for name in missing:
            key = folded(name)
            if fault := self.fault(name):
                excuses[name] = fault
            elif counts[key] > 1 and self.ignores_case:
                excuses[name] = twin_words(next(each for each in names if each != name and folded(each) == key))
        return excuses

    def fault_beside_present(self, name: str) -> str:
        """Do as `faults` for one name, but list the folder only if it has the name in several spellings."""
        # Only ASCII letters are swapped, because few disks take "ß" for "SS".
        swapped = name.encode().swapcase().decode()
        is_doubtful = not windows_fault(name) and os.path.lexists(self._path / swapped)
        return self.faults([name], names_in(self._path) if is_doubtful else ()).get(name, "")

    def fault(self, name: str) -> str:
        """Return why the folder cannot hold a name, whatever else it contains, or ""."""
        # macOS stores other letters in place of the forbidden ones, also on FAT.
        fault = "" if sys.platform == "darwin" else windows_fault(name)
        if fault and (sys.platform == "win32" or self.ignores_case):
            return fault
        # The folder's cached value is a cheap first check, before the exact path is measured.
        if self._spare_length - len(os.fsencode(name)) <= PART_LETTERS and (
            files.spare_length(self._path / name) < PART_LETTERS
        ):
            return "its path would be too long on this computer"
        # Windows gives files second names such as PROGRA~1, and writing to one would replace that file.
        if "~" in name and files.is_short_name(self._path / name):
            return "its name is already used as another file's short name on this disk"
        return ""

    @cached_property
    def ignores_case(self) -> bool:
        """Whether the disk takes "a" and "A" for one name, tested in the nearest folder that exists.

        The test looks up an existing name with its case swapped. Without a suitable name it creates a temporary file,
        and if that fails it assumes the platform's default.
        """
        folder = next((each for each in (self._path, *self._path.parents) if os.path.isdir(each)), self._path)  # noqa: PTH112 - Path raises without permission
        present = set(names_in(folder))
        for name in present:
            other = name.swapcase()
            if name.isascii() and other != name and os.path.lexists(folder / name):
                return other not in present and os.path.lexists(folder / other)
        with suppress(OSError):
            # An upload skips a file with such a name.
            probe = folder / f".case.{os.urandom(4).hex()}.part"
            probe.touch(exist_ok=False)
            try:
                return os.path.lexists(folder / probe.name.upper())
            finally:
                probe.unlink()
        return sys.platform in {"win32", "darwin"}

    @cached_property
    def _spare_length(self) -> int:
        return files.spare_length(self._path)


def twin_words(other: str) -> str:
    return f"this disk treats its name as identical to {other}"
