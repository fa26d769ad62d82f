"""Let the user choose where a typed value can mean two things."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.errors import UsageWrong
from cloudgrpc.terminal import terminal

if TYPE_CHECKING:
    from collections.abc import Mapping

T = TypeVar("T")


def one_of(word: str, readings: Mapping[str, T]) -> T:
    """Return what `word` means. `readings`: each possible value, by a spelling that has only this meaning.

    Raises: UsageWrong if there are several and nobody chooses.
    """
    spellings = list(readings)
    if len(spellings) == 1:
        return readings[spellings[0]]
    chosen = terminal.choose(f"What do you mean by {word}?", spellings) if terminal.can_ask() else None
    if chosen is None:
        raise UsageWrong(reason=f"{word} is ambiguous; use {' or '.join(map(repr, spellings))}")
    return readings[spellings[chosen]]
