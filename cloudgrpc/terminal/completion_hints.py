"""Attach tab completion hints to command arguments. Only the shell's prompt uses these hints."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence


class Completes(Enum):
    """The kinds of value that tab completion can offer for an argument.

    The kind is stored in the argument's `completes` attribute.
    """

    # Paths in the drive, including items shared by other users.
    REMOTE = auto()
    REMOTE_FOLDER = auto()
    # Paths on this computer.
    LOCAL = auto()
    LOCAL_FOLDER = auto()
    # A local path first, followed by local paths or paths in the drive.
    LOCAL_TO_REMOTE = auto()
    REMOTE_TO_LOCAL = auto()
    # For `sync`: a folder in the drive after "drive:" or "shared:", otherwise a local folder.
    SIDE = auto()
    # Shell command names.
    COMMAND = auto()
    # Names of items in the trash.
    TRASH = auto()
    # Storage tier IDs.
    TIER = auto()
    # The user's payment IDs.
    PAYMENT = auto()

    def on(self, action: argparse.Action) -> None:
        """Use this kind of tab completion for an argument."""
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
    """Offer these values as tab completions for an argument. The user can still type any other value."""
    _mark(action, tuple(words))


def mark_of(action: argparse.Action) -> Completes | tuple[str, ...] | None:
    mark: Completes | tuple[str, ...] | None = getattr(action, "completes", None)
    return mark


def _mark(action: argparse.Action, mark: Completes | tuple[str, ...]) -> None:
    action.completes = mark  # type: ignore[attr-defined]  # argparse ignores additional attributes
