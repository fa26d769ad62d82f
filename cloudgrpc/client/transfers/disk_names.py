"""Work out which remote file names can't be stored in a local folder.

The server is case-sensitive and allows almost any name. On Windows, `..\\x` or `C:x` would escape the folder. On
Windows and most Macs, files named "a" and "A" would overwrite each other. We probe the file system itself, because a
FAT-formatted USB stick behaves like Windows even on Linux. The probe only runs when a name might be a problem.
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

from cloudgrpc.common.system import files
from cloudgrpc.core.files.paths import name_key

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable
    from pathlib import Path

FORBIDDEN_CHARS = re.compile(r'[\\:*?"<>|]')
WINDOWS_DEVICE_NAME = re.compile(r"(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9¹²³]) *(\..*)?", re.IGNORECASE)

# Characters that HFS+, the file system on older Macs, ignores in names.
HFS_IGNORED_CHARS = re.compile("[\u200c-\u200f\u202a-\u202e\u206a-\u206f\ufeff]")

# Roughly how much longer a partial file's name is than the final name.
PART_NAME_OVERHEAD = 20

SYMLINKS_UNSUPPORTED = "symlinks aren't supported on Windows"


def fold_name(name: str) -> str:
    """Normalise a name so that it matches any name a case-insensitive disk might treat as the same.

    Different Unicode encodings of the same accent also match.
    """
    if name.isascii():
        return name.lower()
    return unicodedata.normalize(
        "NFD", HFS_IGNORED_CHARS.sub("", unicodedata.normalize("NFD", name)).upper().casefold()
    )


def find_windows_name_error(name: str) -> str:
    """Return the reason a name is invalid on Windows file systems, or "" if it's valid."""
    if match := FORBIDDEN_CHARS.search(name):
        return f"names on this disk can't contain {match[0]}"
    if name.endswith((".", " ")):
        return "names on this disk can't end with a dot or a space"
    return "Windows reserves this name for a device" if WINDOWS_DEVICE_NAME.fullmatch(name) else ""


def list_names(folder: Path) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208 - only the names are needed
    except OSError, ValueError:
        return []


class DiskFolder:
    """A local folder, which may not exist yet.

    Each reason that its methods return completes the phrase "was skipped because".
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    def find_name_errors(self, names: Collection[str], present: Iterable[str]) -> dict[str, str]:
        """Return the `names` that can't be written alongside each other and `present`, with reasons.

        If the disk can't tell several names apart, the one that already exists wins. Failing that, the first in Unicode
        order wins.
        """
        present_keys = {name_key(name) for name in present}
        new_names = [name for name in names if name_key(name) not in present_keys]

        errors = {}
        for name in new_names:
            if reason := self.fault(name):
                errors[name] = reason

        winners_by_folded_name = {fold_name(name): name for name in present_keys}
        for name in sorted(new_names):
            if name in errors:
                continue
            winner = winners_by_folded_name.setdefault(fold_name(name), name)
            if winner != name and self.ignores_case:
                errors[name] = format_name_clash_reason(winner)
        return errors

    def explain_missing(self, names: Collection[str], missing: Iterable[str]) -> dict[str, str]:
        """Return the `missing` names that this disk couldn't have stored, each with the reason.

        `names` lists everything in the remote folder, and `missing` lists the names that aren't in the local folder. A
        sync must not mistake an unstorable name for a deleted file.
        """
        counts = Counter(map(fold_name, names))
        reasons = {}
        for name in missing:
            key = fold_name(name)
            if reason := self.fault(name):
                reasons[name] = reason
            elif counts[key] > 1 and self.ignores_case:
                reasons[name] = format_name_clash_reason(
                    next(other for other in names if other != name and fold_name(other) == key)
                )
        return reasons

    def find_name_error_or_clash(self, name: str) -> str:
        """Return the reason a single name can't be written here, or "", as in `find_name_errors`.

        The folder is only listed if the name exists with its case swapped.
        """
        # Only swap ASCII letters, because few file systems treat "ß" and "SS" as the same.
        swapped = name.encode().swapcase().decode()
        may_clash = not find_windows_name_error(name) and os.path.lexists(self._path / swapped)
        return self.find_name_errors([name], list_names(self._path) if may_clash else ()).get(name, "")

    def fault(self, name: str) -> str:
        """Return the reason a name can't be stored here regardless of other files, or "" if it can."""
        # macOS substitutes other characters for the forbidden ones, even on FAT.
        reason = "" if sys.platform == "darwin" else find_windows_name_error(name)
        if reason and (sys.platform == "win32" or self.ignores_case):
            return reason
        # Estimate from the folder's cached `_spare_length` first, and only measure the full path if it may be too long.
        if self._spare_length - len(os.fsencode(name)) <= PART_NAME_OVERHEAD and (
            files.remaining_path_length(self._path / name) < PART_NAME_OVERHEAD
        ):
            return "its path would be too long on this computer"
        # Windows gives files short aliases such as PROGRA~1. Writing to an alias would overwrite that file.
        if "~" in name and files.is_short_name(self._path / name):
            return "its name is already used as another file's short name on this disk"
        return ""

    @cached_property
    def ignores_case(self) -> bool:
        """Whether the file system is case-insensitive, as tested in the nearest existing folder.

        The test looks up an existing name with its case swapped. If there's no suitable name, it creates a temporary
        file. If that fails too, it assumes the platform's default.
        """
        folder = next((path for path in (self._path, *self._path.parents) if os.path.isdir(path)), self._path)  # noqa: PTH112 - Path raises without permission
        present = set(list_names(folder))
        for name in present:
            other = name.swapcase()
            if name.isascii() and other != name and os.path.lexists(folder / name):
                return other not in present and os.path.lexists(folder / other)
        with suppress(OSError):
            # Uploads skip files with names like this.
            probe = folder / f".case.{os.urandom(4).hex()}.part"
            probe.touch(exist_ok=False)
            try:
                return os.path.lexists(folder / probe.name.upper())
            finally:
                probe.unlink()
        return sys.platform in {"win32", "darwin"}

    @cached_property
    def _spare_length(self) -> int:
        return files.remaining_path_length(self._path)


def format_name_clash_reason(other: str) -> str:
    return f"this disk treats its name as identical to {other}"
