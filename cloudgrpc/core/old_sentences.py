"""Find code and facts in the sentences that releases before 0.4.0 stored without them, so that they can be translated.

The catalogues' English words serve as patterns. A name that quotes these words may be cut at the wrong place, so
nothing but wording may depend on the result.
"""

import functools
import re
from collections.abc import Iterable
from typing import Any

from cloudgrpc.catalogue import OPTIONAL_PART, PLACE, Entry
from cloudgrpc.core import event_kinds
from cloudgrpc.core.payments import reasons

_EVENTS = event_kinds.Event.entries()


def event(kind: str, message: str) -> tuple[str, dict[str, Any]]:
    """Return the code and the facts that a message names, or "" and none."""
    if kind.startswith(event_kinds.REFUSAL):
        return event_kinds.Refused.code, {"error": kind.removeprefix(event_kinds.REFUSAL)}
    found = _matching(message, (entry for code, entry in _EVENTS.items() if code.partition("/")[0] == kind))
    return (found.code, {name: fact for name, fact in found.facts.items() if name != "node_id"}) if found else ("", {})


def failure(reason: str) -> Entry | None:
    found = reasons.reported(reason.removeprefix(str(reasons.Unconfirmed())))
    ours = [reasons.NeverSent, reasons.Refused, *reasons.REFUSALS.values()]
    return _matching(reason, ours) if isinstance(found, reasons.Failed) else found


def attention(text: str) -> Entry | None:
    found = _matching(text, reasons.Attention.entries().values())
    if isinstance(found, reasons.Mismatch):
        inner = attention(str(found.difference))
        if isinstance(inner, reasons.Attention):
            return reasons.Mismatch(difference=inner)
    return found


def _matching(sentence: str, entries: Iterable[type[Entry]]) -> Entry | None:
    for entry in sorted(entries, key=lambda one: -len(one.words)):  # shorter words may also fit a variant
        if found := _pattern(entry.words).fullmatch(sentence):
            places = zip(PLACE.findall(entry.words), found.groups(), strict=True)
            return entry(**{name: text for (name, form), text in places if text and not form})
    return None


@functools.cache
def _pattern(words: str) -> re.Pattern[str]:
    """Return a pattern with one group for each place."""
    pattern = ""
    for at, part in enumerate(OPTIONAL_PART.split(words)):
        pieces = PLACE.split(part)  # text, name, format, text ...
        groups = ["()" if form in {"if", "unless"} else "(.+?)" for form in pieces[2::3]]
        inner = "".join(re.escape(text) + group for text, group in zip(pieces[::3], [*groups, ""], strict=True))
        pattern += f"(?:{inner})?" if at % 2 else inner
    return re.compile(pattern, re.DOTALL)
