"""Mark the arguments of commands with the values that Tab offers for them. Only the shell's prompt reads the marks."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence


class Completes(Enum):
    """The kinds of values that Tab can offer for an argument.

    They are stored in the argument's attribute `completes`.
    """

    # Tab offers paths in the drive, including what other users share.
    REMOTE = auto()
    REMOTE_FOLDER = auto()
    # Tab offers paths on this computer.
    LOCAL = auto()
    LOCAL_FOLDER = auto()
    # The first word is a local path. Further words are local paths, or paths in the drive.
    LOCAL_TO_REMOTE = auto()
    REMOTE_TO_LOCAL = auto()
    # For `sync`, Tab offers a folder in the drive after "drive:" or "shared:", and otherwise a local folder.
    SIDE = auto()
    # Tab offers the names of the shell's commands.
    COMMAND = auto()
    # Tab offers the names of items in the trash.
    TRASH = auto()
    # Tab offers the IDs of storage tiers.
    TIER = auto()
    # Tab offers the IDs of the user's payments.
    PAYMENT = auto()

    def on(self, action: argparse.Action) -> None:
        """Make Tab offer values of this kind for an argument."""
        _mark(action, self)


REMOTE = Completes.REMOTE
REMOTE_FOLDER = Completes.REMOTE_FOLDER
LOCAL = Completes.LOCAL
LOCAL_FOLDER = Completes.LOCAL_FOLDER
LOCAL_TO_REMOTE = Completes.LOCAL_TO_REMOTE
REMOTE_TO_LOCAL = Completes.REMOTE_TO_LOCAL
SIDE = Completes.SIDE
COMMAND = Completes.COMMAND
TRASH = Completes.TRASH
TIER = Completes.TIER
PAYMENT = Completes.PAYMENT


def suggest(action: argparse.Action, words: Sequence[str]) -> None:
    """Make Tab offer these words for an argument. The user may still type any other word."""
    _mark(action, tuple(words))


def mark_of(action: argparse.Action) -> Completes | tuple[str, ...] | None:
    mark: Completes | tuple[str, ...] | None = getattr(action, "completes", None)
    return mark


def _mark(action: argparse.Action, mark: Completes | tuple[str, ...]) -> None:
    action.completes = mark  # type: ignore[attr-defined]  # argparse ignores additional attributes
