"""Recover the code and the facts from the English sentences that releases before 0.4.0 stored.

The page needs a code and facts to translate a message. This module turns each template in `legacy_templates` into a
regular expression, and matches the stored sentence against them. A file name that quotes a template's words may be cut
at the wrong place, so only the wording of a message may depend on the result.
"""

import functools
import re
from collections.abc import Mapping
from typing import Any

from cloudgrpc.catalogue import Entry
from cloudgrpc.core import event_kinds, legacy_templates
from cloudgrpc.core.payments import reasons
from cloudgrpc.languages.placeholders import OPTIONAL_PART, PLACE, is_condition

_EVENTS = event_kinds.Event.entries()


def event(kind: str, message: str) -> tuple[str, dict[str, Any]]:
    """Return the code and the facts of a stored event, or "" and no facts if no template matches its message.

    `kind` is the event's stored type, and `message` is its English sentence. The type of a refusal ends with the
    error's code, so its sentence is not needed.
    """
    if kind.startswith(event_kinds.REFUSAL):
        return event_kinds.Refused.code, {"error": kind.removeprefix(event_kinds.REFUSAL)}
    # The code of an event is its kind, or "KIND/VARIANT".
    variants = {code: template for code, template in legacy_templates.EVENTS.items() if code.partition("/")[0] == kind}
    found = _matching(message, variants, _EVENTS)
    if found is None:
        return "", {}
    # An event has its node's ID in a column of its own.
    facts = {name: fact for name, fact in found.facts.items() if name != "node_id"}
    return found.code, facts


def failure(reason: str) -> Entry | None:
    """Return why a payment failed, from its stored reason, which is in Campay's words or in ours."""
    campay_reason = reason.removeprefix(legacy_templates.UNCONFIRMED)
    reported = reasons.reported(campay_reason)
    if not isinstance(reported, reasons.Failed):
        return reported
    return _matching(reason, legacy_templates.FAILURES, reasons.Failure.entries())


def attention(text: str) -> Entry | None:
    """Return why a payment waits for an operator, from the stored sentence."""
    found = _matching(text, legacy_templates.REVIEW_REASONS, reasons.Attention.entries())
    if isinstance(found, reasons.Mismatch):
        # The sentence of a mismatch contains another sentence, which names the difference.
        difference = attention(str(found.difference))
        if isinstance(difference, reasons.Attention):
            return reasons.Mismatch(difference=difference)
    return found


def _matching(sentence: str, templates: Mapping[str, str], entries: Mapping[str, type[Entry]]) -> Entry | None:
    """Return the entry whose template matches the sentence, with the facts that stand in the sentence as plain text.

    `templates` and `entries` are keyed by code. A template looks like "{path} was uploaded". Return None if no template
    matches.
    """
    # The longest template is tried first, because a shorter one may match the sentence of a longer variant, too.
    for code, template in sorted(templates.items(), key=lambda item: len(item[1]), reverse=True):
        match = _pattern(template).fullmatch(sentence)
        if not match:
            continue
        facts = {}
        for (name, format_name), text in zip(PLACE.findall(template), match.groups(), strict=True):
            # A formatted fact, such as "1.5 GB", cannot be turned back into its value.
            if text and not format_name:
                facts[name] = text
        return entries[code](**facts)
    return None


@functools.cache
def _pattern(template: str) -> re.Pattern[str]:
    """Return a regular expression for a template, with one group for each placeholder."""
    pattern = ""
    # Splitting yields required and optional parts in turn.
    for index, part in enumerate(OPTIONAL_PART.split(template)):
        is_optional = index % 2 == 1
        pattern += f"(?:{_pattern_of_part(part)})?" if is_optional else _pattern_of_part(part)
    return re.compile(pattern, re.DOTALL)


def _pattern_of_part(part: str) -> str:
    """Return a regular expression for a part of a template: its words literally, and a group for each placeholder."""
    pattern = ""
    position = 0
    for placeholder in PLACE.finditer(part):
        pattern += re.escape(part[position : placeholder.start()])
        # A condition writes nothing, so its group is empty.
        format_name = placeholder[2] or ""
        pattern += "()" if is_condition(format_name) else "(.+?)"
        position = placeholder.end()
    return pattern + re.escape(part[position:])
