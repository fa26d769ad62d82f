"""Give each entry in a folder a name that's valid on the target disk.

The shell skips files whose names a disk doesn't support. An export must save everything, so it applies the same rules
but renames the files instead.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.disk_names import FORBIDDEN_CHARS, find_windows_name_error, fold_name
from cloudgrpc.core.files.paths import MAX_EXTENSION_LENGTH, MAX_NAME_BYTES, find_free_name, replace_control_chars

if TYPE_CHECKING:
    from collections.abc import Sequence

# Bytes reserved in a changed name for a suffix such as " (2)".
SUFFIX_RESERVE_BYTES = 10

# FAT and NTFS give files short aliases such as PROGRA~1, and writing to an alias would overwrite that file.
SHORT_NAME = re.compile(r"(?=[^.]{3,8}(\.|$))[^.]{1,6}~\d+(\.[^.]{1,3})?")


@dataclass(frozen=True)
class NameRules:
    """A disk's naming limits. With `is_portable`, names must be valid on Windows and differ by more than case."""

    is_portable: bool
    max_bytes: int = MAX_NAME_BYTES

    def choose_substitutes(self, names: Sequence[str]) -> dict[str, str]:
        """Map each name in a folder that can't be kept to an unused replacement.

        If two names collide, the first is kept.
        """
        key = fold_name if self.is_portable else str
        taken = set()
        to_rename = []
        for name in names:
            if self.sanitise(name) == name and key(name) not in taken:
                taken.add(key(name))
            else:
                to_rename.append(name)

        substitutes = {}
        for name in to_rename:
            substitute = _truncate(self.sanitise(name), self.max_bytes - SUFFIX_RESERVE_BYTES)
            if key(substitute) in taken:
                substitute = find_free_name(substitute, lambda candidate: key(candidate) in taken)
            taken.add(key(substitute))
            substitutes[name] = substitute
        return substitutes

    def sanitise(self, name: str) -> str:
        """Return the closest name that the disk allows. The result never points to another folder."""
        name = replace_control_chars(name).replace("/", "_")
        if name in {"", ".", ".."}:
            return f"{name}_"
        if self.is_portable:
            name = FORBIDDEN_CHARS.sub("_", name)
            if name.endswith((".", " ")):
                name += "_"
            if find_windows_name_error(name):
                name = f"_{name}"
            if SHORT_NAME.fullmatch(name):
                name = name.replace("~", "_")
        return _truncate(name, self.max_bytes)


def _truncate(name: str, max_bytes: int) -> str:
    """Truncate an overlong name before its extension, marking the cut with an underscore."""
    if len(name.encode()) <= max_bytes:
        return name
    extension = name.rpartition(".")[2]
    tail = f"_.{extension}" if len(extension) <= MAX_EXTENSION_LENGTH else "_"
    return name.encode()[: max_bytes - len(tail.encode())].decode(errors="ignore") + tail
