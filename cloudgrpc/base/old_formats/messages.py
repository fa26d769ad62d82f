"""Recover the code and facts of the English sentences that releases before 0.4.0 stored, so they can be translated.

Each template in `message_templates` becomes a regular expression. A file name that contains a template's words may be
split in the wrong place, so only use the result for the wording of a message.

Migration 0037 calls this module, so its results must never change.
"""

import functools
import json
import re
from typing import Any, NamedTuple
lazy from collections.abc import Mapping

from cloudgrpc.base.old_formats import message_templates

_REJECTION_PREFIX = "refused."
_PLACEHOLDER = re.compile(r"\{(\w+)(?::([^{}]+))?\}")
_OPTIONAL_PART = re.compile(r"\[([^\[\]]*\{[^\[\]]*)\]")


class CodedMessage(NamedTuple):
    code: str
    facts: dict[str, Any]


def parse_event(kind: str, message: str) -> CodedMessage | None:
    """Parse an event's sentence. It isn't needed for a rejected request, whose kind ends with the error code."""
    if kind.startswith(_REJECTION_PREFIX):
        return CodedMessage("refused", {"error": kind.removeprefix(_REJECTION_PREFIX)})
    # An event's code is either "KIND" or "KIND/VARIANT".
    variants = {code: template for code, template in message_templates.EVENTS.items() if code.partition("/")[0] == kind}
    match = _match(message, variants)
    if match:
        # An event's node ID has its own column.
        match.facts.pop("node_id", None)
    return match


def parse_failure_reason(reason: str) -> CodedMessage | None:
    """Parse a failed payment's reason, which was written either by Campay or by us."""
    campay_reason = reason.removeprefix(message_templates.UNCONFIRMED)
    for code, pattern in message_templates.CAMPAY_FAILURES.items():
        if re.search(pattern, campay_reason, re.IGNORECASE):
            return CodedMessage(code, {"reason": campay_reason})
    return _match(reason, message_templates.FAILURES)


def parse_review_reason(text: str) -> CodedMessage | None:
    """Parse the sentence that explains why a payment is waiting for an admin."""
    match = _match(text, message_templates.REVIEW_REASONS)
    if match and (difference := parse_review_reason(match.facts.get("difference", ""))):
        match.facts["difference"] = serialize(difference)
    return match


def serialize(message: CodedMessage) -> dict[str, str]:
    return {"code": message.code, "facts": json.dumps(message.facts)}


def _match(sentence: str, templates: Mapping[str, str]) -> CodedMessage | None:
    """Return the code of the template that matches the sentence, and the values of its unformatted placeholders."""
    # Try the longest template first, because a shorter one might also match a longer variant's sentence.
    for code, template in sorted(templates.items(), key=lambda item: len(item[1]), reverse=True):
        if match := _compile_template(template).fullmatch(sentence):
            values = zip(_PLACEHOLDER.findall(template), match.groups(), strict=True)
            # A formatted value, such as "1.5 GB", can't be converted back.
            return CodedMessage(code, {name: text for (name, format_name), text in values if text and not format_name})
    return None


@functools.cache
def _compile_template(template: str) -> re.Pattern[str]:
    """Return a regular expression for a template, with one group for each placeholder."""
    pattern = ""
    # The split alternates between required and optional parts.
    for index, part in enumerate(_OPTIONAL_PART.split(template)):
        is_optional = index % 2 == 1
        pattern += f"(?:{_part_to_regex(part)})?" if is_optional else _part_to_regex(part)
    return re.compile(pattern, re.DOTALL)


def _part_to_regex(part: str) -> str:
    """Return a regular expression for part of a template: escaped text, plus a group for each placeholder."""
    pattern = ""
    position = 0
    for placeholder in _PLACEHOLDER.finditer(part):
        pattern += re.escape(part[position : placeholder.start()])
        # A condition only decides whether an optional part appears, so its group is empty.
        format_name = placeholder[2] or ""
        is_condition = format_name in {"if", "unless"} or format_name.startswith("=")
        pattern += "()" if is_condition else "(.+?)"
        position = placeholder.end()
    return pattern + re.escape(part[position:])
