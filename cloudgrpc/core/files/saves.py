"""Decide which steps of a program belong to one save of a file.

Editors rarely overwrite a document. They write a temporary file, move the document aside or delete it, and rename the
temporary file into its place (an atomic save). Over WebDAV these steps arrive as unrelated requests, and the document
would lose its ID, versions, links and shares. The heuristics here recognise the steps by their names and their timing.
`meta.files.saves` carries the decisions out.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.files.temporary_names import is_temporary, locked_name

if TYPE_CHECKING:
    from collections.abc import Sequence

# A program writes to a name within this time after it has vacated the name. Mounts wait up to 10 s before they upload.
STEP_US = 30_000_000

# A whole save, with all its steps, takes at most this long.
MOMENT_US = 120_000_000

# A save waits at most this long for the end of its upload, or for the content of an empty placeholder file.
MAX_WAIT_US = DAY_US

# A file that is older than this was not made for the present save.
FRESH_US = 3_600_000_000


@dataclass(frozen=True)
class Left:
    """The old file, which was renamed or deleted, and so has left its name. `name` is the name that it has now.

    `is_retry` means that the program deleted the file because an upload to it had failed.
    """

    name: str
    trashed_at: int | None
    is_retry: bool


@dataclass(frozen=True)
class Carrier:
    """The new file, which carries the content to the document's name. `name` is the name that it had before."""

    name: str
    written_at: int


class Leftover(Enum):
    """Whether a temporary file is only a leftover of a save, so that deleting it may bypass the trash."""

    NO = auto()
    YES = auto()
    # The file is an editor's lock file. It is a leftover if the document that it locks lies in the same folder.
    IF_DOCUMENT_IS_BESIDE = auto()
    # The file is a leftover if a document in the same folder has a version with the same content.
    IF_COPY = auto()


def is_plain_version(sizes: Sequence[int]) -> bool:
    """Return whether a new version is certainly an ordinary one. `sizes` are those of the two newest versions.

    It needs a closer look if it is the file's first version, follows an empty one, or may repeat the previous content.
    """
    if len(sizes) != 2:
        return False
    newest_bytes, previous_bytes = sizes
    return previous_bytes not in {0, newest_bytes}


def is_truncation(size_bytes: int, age_us: int, *, is_own_work: bool) -> bool:
    """Return whether the person has just emptied or created a file, as programs do before they write it."""
    return size_bytes == 0 and is_own_work and abs(age_us) < MOMENT_US


def may_carry_content(name: str, new_name: str, age_us: int) -> bool:
    """Return whether a file that is being renamed may have been made only to bring its content to the new name."""
    is_fresh = abs(age_us) < FRESH_US
    is_set_aside = is_temporary(new_name) and not is_temporary(name)
    return is_fresh and not is_set_aside


def is_one_save(name: str, left: Left, carrier: Carrier | None) -> bool:
    """Return whether a new file at a name is the next content of the file that has just left that name.

    A person who deletes or renames a file and then uses its name again means another file, which must not inherit links
    and shares. So only the steps of programs count: the old file was set aside as a backup, or deleted after a failed
    upload, or deleted while its replacement lay ready. `carrier` is None unless the new file was moved to the name.
    """
    if carrier and not _is_named_by_program(carrier, name):
        return False
    was_set_aside = is_temporary(left.name) and name_key(left.name) != name_key(name)
    if was_set_aside or left.is_retry:
        return True
    if carrier is None or left.trashed_at is None:
        return False
    # The replacement lay ready if it was written before the old file was deleted.
    return carrier.written_at <= left.trashed_at


def _is_named_by_program(carrier: Carrier, document_name: str) -> bool:
    """Return whether the new file had a temporary name, or one made from the document's, such as ".notes.txt.x7Qa"."""
    return is_temporary(carrier.name) or carrier.name.lstrip(".").startswith(document_name)


def moment_before(end_at: int, now: int, span_us: int = STEP_US) -> tuple[int, int]:
    """Return the earliest and the latest time at which a name may have been vacated for a step at `end_at`."""
    earliest_at = max(end_at - span_us, now - MAX_WAIT_US)
    # A time that lies further in the future was recorded by a wrong clock.
    latest_at = now + span_us
    return earliest_at, latest_at


def inherits_mode(mode: int | None, link_target: str, earlier_link_target: str) -> bool:
    """Return whether a new version takes the mode of the one before, so that a private file stays private."""
    involves_symlink = bool(link_target or earlier_link_target)
    return mode is None and not involves_symlink


def leftover(name: str, size_bytes: int, age_us: int, *, is_bare: bool) -> Leftover:
    """Judge a file that the same access key created under a temporary name.

    `is_bare` means that the file has no older version, no share and no link.
    """
    if locked_name(name, size_bytes):
        return Leftover.IF_DOCUMENT_IS_BESIDE
    # A file that is old, shared, or was saved several times may be somebody's work despite its name.
    if abs(age_us) >= FRESH_US or not is_bare:
        return Leftover.NO
    if size_bytes == 0:
        return Leftover.YES
    return Leftover.IF_COPY
