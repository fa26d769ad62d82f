"""Recover the code and placeholder values from English sentences stored by releases before 0.4.0.

The web app needs both to translate a message. This module turns each template in `legacy_templates` into a regular
expression and matches the stored sentence against them. A file name that contains a template's words may be split in
the wrong place, so only use the result for the wording of a message.
"""

import functools
import re
from collections.abc import Mapping
from typing import Any

from cloudgrpc.catalogue import Entry
from cloudgrpc.core import event_kinds, legacy_templates
from cloudgrpc.core.payments import reasons
from cloudgrpc.languages.placeholders import OPTIONAL_PART, PLACEHOLDER, is_condition

_EVENTS = event_kinds.ClusterEvent.entries()


def parse_event(kind: str, message: str) -> tuple[str, dict[str, Any]]:
    """Return a stored event's code and parameters, or ("", {}) if no template matches its message.

    `kind` is the stored event type and `message` is the English sentence. The message isn't needed for a rejected
    request, because its type ends with the error code.
    """
    if kind.startswith(event_kinds.REJECTION_PREFIX):
        return event_kinds.RequestRejected.code, {"error": kind.removeprefix(event_kinds.REJECTION_PREFIX)}
    # An event's code is either "KIND" or "KIND/VARIANT".
    variants = {code: template for code, template in legacy_templates.EVENTS.items() if code.partition("/")[0] == kind}
    match = _match_entry(message, variants, _EVENTS)
    if match is None:
        return "", {}
    # An event's node ID is stored in a separate column.
    facts = {name: fact for name, fact in match.facts.items() if name != "node_id"}
    return match.code, facts


def parse_failure_reason(reason: str) -> Entry | None:
    """Parse a failed payment's stored reason, which was written either by Campay or by us."""
    campay_reason = reason.removeprefix(legacy_templates.UNCONFIRMED)
    reported = reasons.from_campay_reason(campay_reason)
    if not isinstance(reported, reasons.UnspecifiedFailure):
        return reported
    return _match_entry(reason, legacy_templates.FAILURES, reasons.PaymentFailureReason.entries())


def parse_attention_reason(text: str) -> Entry | None:
    """Parse the stored sentence that explains why a payment is waiting for an admin."""
    match = _match_entry(text, legacy_templates.REVIEW_REASONS, reasons.PaymentReviewReason.entries())
    if isinstance(match, reasons.CampayRecordMismatch):
        # A mismatch message contains a nested message that describes the difference.
        difference = parse_attention_reason(str(match.difference))
        if isinstance(difference, reasons.PaymentReviewReason):
            return reasons.CampayRecordMismatch(difference=difference)
    return match


def _match_entry(sentence: str, templates: Mapping[str, str], entries: Mapping[str, type[Entry]]) -> Entry | None:
    """Return the entry whose template matches the sentence, with the values of its unformatted placeholders.

    `templates` and `entries` are keyed by code. A template looks like "{path} was uploaded". Return None if no template
    matches.
    """
    # Try the longest template first, because a shorter one might also match a longer variant's sentence.
    for code, template in sorted(templates.items(), key=lambda item: len(item[1]), reverse=True):
        match = _compile_template(template).fullmatch(sentence)
        if not match:
            continue
        facts = {}
        for (name, format_name), text in zip(PLACEHOLDER.findall(template), match.groups(), strict=True):
            # A formatted parameter, such as "1.5 GB", can't be converted back to its original value.
            if text and not format_name:
                facts[name] = text
        return entries[code](**facts)
    return None


@functools.cache
def _compile_template(template: str) -> re.Pattern[str]:
    """Return a regular expression for a template, with one group for each placeholder."""
    pattern = ""
    # The split alternates between required and optional parts.
    for index, part in enumerate(OPTIONAL_PART.split(template)):
        is_optional = index % 2 == 1
        pattern += f"(?:{_part_to_regex(part)})?" if is_optional else _part_to_regex(part)
    return re.compile(pattern, re.DOTALL)


def _part_to_regex(part: str) -> str:
    """Return a regular expression for part of a template: escaped text, plus a group for each placeholder."""
    pattern = ""
    position = 0
    for placeholder in PLACEHOLDER.finditer(part):
        pattern += re.escape(part[position : placeholder.start()])
        # A condition (a placeholder that only decides whether an optional part appears) produces no text, so its group
        # is empty.
        format_name = placeholder[2] or ""
        pattern += "()" if is_condition(format_name) else "(.+?)"
        position = placeholder.end()
    return pattern + re.escape(part[position:])
