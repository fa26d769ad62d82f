"""Fill in a message's placeholders, and check whether a translation can safely replace the English text.

Translations come from outside the code, so they never go through `str.format`, which can read attributes.
"""

import re
import shlex
lazy from collections.abc import Callable, Mapping

from cloudgrpc.base.deployment import Installation, detect_installation
from cloudgrpc.base.remedies import REMEDIES

# A placeholder is `{name}` or `{name:format}`. The two groups are the name and the format.
PLACEHOLDER = re.compile(r"\{(\w+)(?::([^{}]+))?\}")

# `{cloudgrpc:admin node drain $node_id}` is a command. It becomes the line to type, with each `$fact` quoted.
COMMAND = "cloudgrpc"
COMMAND_FACT = re.compile(r"\$(\w+)")

# A word such as FILE, which the reader replaces. It's the only part of a command that may be translated.
METAVARIABLE = re.compile(r"\b[A-ZÀ-ÝŒ_]+\b")

# `{remedy:NAME}` includes this installation's advice from `base/remedies.py`.
REMEDY = re.compile(r"\{remedy:(\w+)\}")

# An optional part is enclosed in square brackets and contains at least one placeholder.
OPTIONAL_PART = re.compile(r"\[([^\[\]]*\{[^\[\]]*)\]")

# Characters that could end a header line or control a terminal.
CONTROL_CHARACTER = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")


def fill(text: str, facts: Mapping[str, object]) -> str:
    """Fill in the placeholders in a single pass. A placeholder with no value is left unchanged."""

    def write(place: re.Match[str]) -> str:
        return fill_command(place[2], facts) if place[1] == COMMAND else str(facts.get(place[1], place[0]))

    return PLACEHOLDER.sub(write, include_remedies(text))


def fill_command(words: str, facts: Mapping[str, object], installation: Installation | None = None) -> str:
    """Return the line to type for a command placeholder. A missing fact appears as its name in upper case."""
    quoted = COMMAND_FACT.sub(lambda fact: shlex.quote(str(facts.get(fact[1], fact[1].upper()))), words)
    return (installation or detect_installation()).format_command(quoted)


def include_remedies(text: str, translate: Callable[[str], str] = str, installation: Installation | None = None) -> str:
    """Replace each remedy placeholder with its template for this installation."""

    def include(place: re.Match[str]) -> str:
        template = REMEDIES[place[1]].get_text((installation or detect_installation()).kind)
        return template and translate(template)

    return REMEDY.sub(include, text)


def find_facts(text: str) -> list[tuple[str, str]]:
    """Return the name and format of each fact that a template uses, including those in its commands."""
    facts: list[tuple[str, str]] = []
    for name, format_name in PLACEHOLDER.findall(REMEDY.sub("", text)):
        facts += (
            [(fact, "") for fact in COMMAND_FACT.findall(format_name)] if name == COMMAND else [(name, format_name)]
        )
    return facts


def is_condition(format_name: str) -> bool:
    """Return whether this format makes a placeholder a condition.

    A condition outputs nothing, and only determines whether its optional part appears.
    """
    return format_name in {"if", "unless"} or format_name.startswith("=")


def find_names(text: str) -> set[str]:
    return {name for name, _ in find_facts(text)}


def mask_metavariables(text: str) -> str:
    """Make a text's commands comparable with those of its translation."""
    return PLACEHOLDER.sub(lambda place: METAVARIABLE.sub("…", place[0]) if place[1] == COMMAND else place[0], text)


def find_problem(translation: str, english: str) -> str:
    """Return why a translation cannot be used, or "" if it can."""
    if not translation.strip():
        return "isn't translated"

    for character in CONTROL_CHARACTER.findall(translation):
        if character not in english:
            return f"contains the control character {character!r}"

    translation, english = mask_metavariables(translation), mask_metavariables(english)
    for placeholder in PLACEHOLDER.finditer(translation):
        name, format_name = placeholder.groups("")
        is_known = name in find_names(english) if is_condition(format_name) else placeholder[0] in english
        if not is_known:
            return f"contains the unknown placeholder {placeholder[0]}"

    if _count_outside("{}", PLACEHOLDER, translation) > _count_outside("{}", PLACEHOLDER, english):
        return "has a brace outside a placeholder"
    return _find_optional_part_problem(translation, english)


def _find_optional_part_problem(translation: str, english: str) -> str:
    """Check for an optional part that has lost its brackets or its condition.

    Such a part would always appear, putting "Test" on every receipt, for example.
    """
    fixed_english = OPTIONAL_PART.sub("", english)
    for placeholder in PLACEHOLDER.finditer(OPTIONAL_PART.sub("", translation)):
        if placeholder[0] not in fixed_english:
            return f"has {placeholder[0]} outside its square brackets"

    if _count_outside("[]", OPTIONAL_PART, translation) > _count_outside("[]", OPTIONAL_PART, english):
        return "has square brackets with no placeholder inside"
    return ""


def _count_outside(characters: str, pattern: re.Pattern[str], text: str) -> int:
    rest = pattern.sub("", text)
    return sum(map(rest.count, characters))
