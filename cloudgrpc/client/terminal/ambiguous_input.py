"""Ask the user to choose when a value they entered is ambiguous."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import terminal
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Mapping


def disambiguate[T](text: str, candidates: Mapping[str, T]) -> T:
    """Return the intended value of `text`, asking the user if there is more than one possibility.

    `candidates` maps an unambiguous spelling of each possible value to that value.

    Raises: UsageWrong if there are several possibilities and none is chosen.
    """
    spellings = list(candidates)
    if len(spellings) == 1:
        return candidates[spellings[0]]
    chosen = terminal.choose(f"What do you mean by {text}?", spellings) if terminal.can_ask() else None
    if chosen is None:
        raise UsageWrong(reason=f"{text} is ambiguous; use {' or '.join(map(repr, spellings))}")
    return candidates[spellings[chosen]]
