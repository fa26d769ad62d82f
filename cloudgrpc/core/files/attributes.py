"""Define and validate the attributes stored with a file: modification time, mode and symlink target.

As in git, a symlink is a file whose content is its target. This means that sizes, digests and quotas need no special
case, and clients that don't support symlinks get a small text file.
"""

from __future__ import annotations

import unicodedata
from dataclasses import dataclass, field
from itertools import dropwhile

from blake3 import blake3

from cloudgrpc.errors import InvalidField

# Excludes the setuid and setgid bits, which must not be passed from one user to another.
MODE_BITS = 0o777

# The years 1677 to 2262.
TIME_RANGE_NS = range(-(1 << 63), 1 << 63)

# The maximum length of a symlink target on macOS.
MAX_LINK_TARGET_BYTES = 1024


@dataclass(frozen=True)
class FileAttributes:
    """The attributes that a client reported for a file or folder. None means not reported."""

    # Nanoseconds since 1970, by the client's clock.
    modified_ns: int | None = None
    mode: int | None = None
    # The symlink target, or "" if the entry isn't a symlink.
    link_target: str = ""
    # Whether someone other than the reader set the mode or the symlink.
    is_foreign: bool = field(default=False, compare=False)
    # Seconds since 1970. Only reported by sync apps, which use it to recognise their own uploads.
    creation_s: int | None = None
    # For a local file: the precision to which its disk may have rounded `modified_ns`.
    time_step_ns: int = field(default=1, compare=False)

    def check(self) -> FileAttributes:
        """Return the attributes if they are valid. Raises: InvalidField."""
        if self.mode is not None and self.mode & ~MODE_BITS:
            raise InvalidField(field="mode", reason=f"must be between 0 and {MODE_BITS:o} in octal")
        if reason := find_link_target_error(self.link_target):
            raise InvalidField(field="link_target", reason=reason)
        return self

    def check_content(self, size_bytes: int, digest: str | None = None) -> None:
        """Check that a symlink's content is its target. Raises: InvalidField.

        `digest` is None if it isn't known yet.
        """
        target = self.link_target.encode()
        if target and (size_bytes != len(target) or digest not in {None, f"blake3:{blake3(target).hexdigest()}"}):
            raise InvalidField(field="link_target", reason="must match the file's contents")

    def agrees_with(self, stored: FileAttributes) -> bool:
        """Return whether `stored` has this local file's time and mode, as far as the local disk can store them."""
        is_same_time = self.modified_ns is None or (
            stored.modified_ns is not None and abs(self.modified_ns - stored.modified_ns) < self.time_step_ns
        )
        return is_same_time and self.mode in {None, stored.mode}

    def apply_to(self, earlier: FileAttributes) -> FileAttributes:
        """Return `earlier`, overridden with this time and mode where they're set."""
        return FileAttributes(
            earlier.modified_ns if self.modified_ns is None else self.modified_ns,
            earlier.mode if self.mode is None else self.mode,
            earlier.link_target,
        )


NO_ATTRIBUTES = FileAttributes()


def find_link_target_error(target: str) -> str:
    """Return the reason why a symlink target can't be stored, or "" if it can."""
    if len(target.encode("utf-8", "surrogatepass")) > MAX_LINK_TARGET_BYTES:
        return f"must not be longer than {MAX_LINK_TARGET_BYTES} bytes"
    if any(unicodedata.category(char) in {"Cc", "Cs"} for char in target):
        return "must be UTF-8 without control characters"
    return ""


def stays_inside(target: str, depth: int) -> bool:
    """Return whether a symlink's target stays inside a folder on every system.

    `depth` is 0 for a symlink directly in the folder. `..` is only allowed at the start of the target. After a name it
    could lead anywhere, because that name may itself be a symlink.
    """
    if target.startswith("/") or "\\" in target or target[1:2] == ":":
        return False
    parts = [part for part in target.split("/") if part not in {"", "."}]
    names = list(dropwhile(lambda part: part == "..", parts))
    return len(parts) - len(names) <= depth and ".." not in names
