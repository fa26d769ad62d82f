"""Decide which of a program's operations are part of a single file save.

Editors rarely overwrite a document. They write a temporary file, rename or delete the document, and then rename the
temporary file to take its place (an atomic save). Over WebDAV these steps arrive as unrelated requests, so the document
would lose its ID, versions, links and shares. The heuristics here recognise the steps by their file names and timing.
`meta.files.saves` acts on the decisions.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.files.temporary_names import is_temporary, parse_lock_name

if TYPE_CHECKING:
    from collections.abc import Sequence

# The maximum time between a program freeing a name and writing to it. Mounts wait up to 10 s before uploading.
MAX_STEP_GAP_US = 30_000_000

# The maximum duration of a save, including all its steps.
MAX_SAVE_DURATION_US = 120_000_000

# How long a save waits for its upload to finish, or for an empty placeholder file to get its content.
MAX_WAIT_US = DAY_US

# The maximum age of a file that could have been created for the current save.
MAX_FRESH_AGE_US = 3_600_000_000


@dataclass(frozen=True)
class ReplacedFile:
    """The old file, which freed its name by being renamed or deleted. `name` is its current name.

    `is_retry` means that the program deleted the file because an upload to it had failed, or may have.
    """

    name: str
    trashed_at: int | None
    is_retry: bool


@dataclass(frozen=True)
class ReplacementFile:
    """The new file, which carries the content to the document's name. `name` is its previous name."""

    name: str
    written_at: int


class SaveLeftover(Enum):
    """Whether a temporary file is just left over from a save, and so can be deleted without going to the trash."""

    NO = auto()
    YES = auto()
    # An editor's lock file, which is a leftover if the document that it locks is in the same folder.
    IF_DOCUMENT_IS_BESIDE = auto()
    # A leftover if a document in the same folder has a version with the same content.
    IF_COPY = auto()


def is_ordinary_version(sizes: Sequence[int]) -> bool:
    """Return whether a new version is definitely not a step in a save, given the two newest versions' sizes.

    A version needs further checks if it's the file's first, follows an empty version, or has the same size as the
    previous one and so may duplicate its content.
    """
    if len(sizes) != 2:
        return False
    newest_bytes, previous_bytes = sizes
    return previous_bytes not in {0, newest_bytes}


def is_truncation(size_bytes: int, age_us: int, *, is_own_work: bool) -> bool:
    """Return whether the user has just emptied or created a file, as programs do before writing to it."""
    return size_bytes == 0 and is_own_work and abs(age_us) < MAX_SAVE_DURATION_US


def may_carry_content(name: str, new_name: str, age_us: int) -> bool:
    """Return whether a file being renamed may have been created just to carry content to the new name."""
    is_fresh = abs(age_us) < MAX_FRESH_AGE_US
    is_set_aside = is_temporary(new_name) and not is_temporary(name)
    return is_fresh and not is_set_aside


def is_same_save(name: str, old_file: ReplacedFile, replacement: ReplacementFile | None) -> bool:
    """Return whether a new file is the next version of the file that just freed its name.

    When a person deletes or renames a file and then reuses its name, they mean a different file, which must not inherit
    links and shares. So only patterns that programs use count: the old file was set aside as a backup, deleted after a
    failed upload, or deleted when its replacement was already waiting. `replacement` is None unless the new file was
    moved to the name.
    """
    if replacement and not _is_named_by_program(replacement, name):
        return False
    was_set_aside = is_temporary(old_file.name) and name_key(old_file.name) != name_key(name)
    if was_set_aside or old_file.is_retry:
        return True
    if replacement is None or old_file.trashed_at is None:
        return False
    # The replacement was already waiting if it was written before the old file was deleted.
    return replacement.written_at <= old_file.trashed_at


def _is_named_by_program(replacement: ReplacementFile, document_name: str) -> bool:
    """Return whether the new file's name was temporary or based on the document's, like ".notes.txt.x7Qa"."""
    return is_temporary(replacement.name) or replacement.name.lstrip(".").startswith(document_name)


def compute_freed_name_window(end_at: int, now: int, span_us: int = MAX_STEP_GAP_US) -> tuple[int, int]:
    """Return the earliest and latest times at which a name may have been freed for a step at `end_at`."""
    earliest_at = max(end_at - span_us, now - MAX_WAIT_US)
    # Any time further in the future must have come from a wrong clock.
    latest_at = now + span_us
    return earliest_at, latest_at


def inherits_mode(mode: int | None, link_target: str, earlier_link_target: str) -> bool:
    """Return whether a new version inherits the previous one's mode, so that a private file stays private."""
    involves_symlink = bool(link_target or earlier_link_target)
    return mode is None and not involves_symlink


def classify_leftover(name: str, size_bytes: int, age_us: int, *, is_bare: bool) -> SaveLeftover:
    """Decide whether a file that the same access key created under a temporary name is a leftover.

    `is_bare` means that the file has no previous versions, shares or links.
    """
    if parse_lock_name(name, size_bytes):
        return SaveLeftover.IF_DOCUMENT_IS_BESIDE
    # Despite its name, a file that's old, shared or has been saved several times may be someone's work.
    if abs(age_us) >= MAX_FRESH_AGE_US or not is_bare:
        return SaveLeftover.NO
    if size_bytes == 0:
        return SaveLeftover.YES
    return SaveLeftover.IF_COPY
