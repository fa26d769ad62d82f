"""Fill in a message's placeholders, and check whether a translation can safely replace the English text.

Translations come from outside the code, so they never go through `str.format`, which can read attributes.
"""

import re
from collections.abc import Mapping

# A placeholder is `{name}` or `{name:format}`. The two groups are the name and the format.
PLACEHOLDER = re.compile(r"\{(\w+)(?::([^{}]+))?\}")

# An optional part is enclosed in square brackets and contains at least one placeholder.
OPTIONAL_PART = re.compile(r"\[([^\[\]]*\{[^\[\]]*)\]")

# Characters that could end a header line or control a terminal.
CONTROL_CHARACTER = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")


def fill(text: str, facts: Mapping[str, object]) -> str:
    """Fill in the placeholders in a single pass. A placeholder with no value is left unchanged."""
    return PLACEHOLDER.sub(lambda place: str(facts.get(place[1], place[0])), text)


def is_condition(format_name: str) -> bool:
    """Return whether this format makes a placeholder a condition.

    A condition outputs nothing, and only determines whether its optional part appears.
    """
    return format_name in {"if", "unless"} or format_name.startswith("=")


def find_names(text: str) -> set[str]:
    return {name for name, _ in PLACEHOLDER.findall(text)}


def find_problem(translation: str, english: str) -> str:
    """Return why a translation cannot be used, or "" if it can."""
    if not translation.strip():
        return "isn't translated"

    for character in CONTROL_CHARACTER.findall(translation):
        if character not in english:
            return f"contains the control character {character!r}"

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
