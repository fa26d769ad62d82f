"""Generate notes that explain a message's syntax, for translation editors to show next to the message."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.languages.placeholders import COMMAND, OPTIONAL_PART, PLACEHOLDER

if TYPE_CHECKING:
    from collections.abc import Iterator

EXAMPLES = {
    "size": "1.5 GB",
    "day": "3 Feb 2026",
    "date": "3 Feb 2026",
    "minute": "3 Feb 2026, 14:05",
    "time": "3 Feb 2026, 14:05",
    "duration": "3 hours",
    "money": "1,500 KES",
    "currency": "KES",
    "list": "a, b and c",
}
CONDITIONS = {"if": "applies", "unless": "does not apply"}


def explain_syntax(english: str) -> Iterator[str]:
    if OPTIONAL_PART.search(english):
        yield "Keep each pair of square brackets around its words and placeholders."
    for placeholder in PLACEHOLDER.finditer(english):
        name, format_name = placeholder.groups("")
        if name == COMMAND:
            yield "Keep each {cloudgrpc:…} command. You may translate its words in capitals."
        elif name == "remedy":
            yield f"{placeholder[0]} is a sentence of advice, which is translated separately."
        elif format_name in EXAMPLES:
            yield f"{placeholder[0]} is like “{EXAMPLES[format_name]}”."
        elif format_name in CONDITIONS:
            yield f"{placeholder[0]} is invisible. Its part appears if “{name}” {CONDITIONS[format_name]}."
        elif format_name.startswith("="):
            yield f"{placeholder[0]} is invisible. Its part appears if “{name}” is “{format_name[1:]}”."
