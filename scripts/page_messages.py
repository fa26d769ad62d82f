"""Extract translatable messages from the web app's TypeScript.

Babel's JavaScript extractor mistakes an apostrophe in JSX for the start of a string, and can't handle a conditional
that chooses between two texts. Instead, this module finds the calls by name and parses only their arguments.
"""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

from environment import ROOT
from messages import ADMINS, CUSTOMERS, MessageOccurrence

if TYPE_CHECKING:
    from collections.abc import Iterator

SOURCES = ROOT / "cloudgrpc" / "web" / "src"

# The marker functions in lib/messages.ts, with the `MessageOccurrence` field that each argument maps to.
MARKERS = {"msg": ("english",), "plural": ("english", "plural"), "inContext": ("context", "english")}

CALL = re.compile(rf"(?<![\w$`])(?<![\w)]\.)(t|{'|'.join(MARKERS)})\(")
LEXEME = re.compile(r""" "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' | \w+ | \?[?.] | \S """, re.VERBOSE)

# A translator note goes on the line above its message, as `// Translators: ...` or in JSX as `{/* Translators: ...
# */}`.
COMMENT = " Translators: "


def extract_all() -> Iterator[MessageOccurrence]:
    """Yield every occurrence of a message in the web app and the admin console."""
    for path in sorted(SOURCES.rglob("*.ts*")):
        if not path.stem.endswith("_test"):
            audience = ADMINS if path.is_relative_to(SOURCES / "admin") else CUSTOMERS
            yield from extract_from_typescript(
                path.read_text(encoding="utf-8"), path.relative_to(ROOT).as_posix(), audience
            )


def extract_from_typescript(code: str, path: str, audience: str) -> Iterator[MessageOccurrence]:
    """Yield a module's messages. Exit if a call's text isn't a literal, as translators would never see it."""
    for call in CALL.finditer(code):
        lines_above = code[: call.start()].split("\n")[:-1]
        comment = "".join(lines_above[-1:]).partition(COMMENT)[2].removesuffix(" */}")
        try:
            extracted = _extract_texts(call[1], _parse_arguments(code, call.end()))
        except ValueError:
            advice = "needs its text in double quotes; show a marked message with translate()"
            raise SystemExit(f"{path}:{len(lines_above) + 1}: {call[1]}() {advice}") from None
        for texts in extracted:
            yield MessageOccurrence(
                texts["english"], path, audience, texts.get("plural", ""), texts.get("context", ""), comment
            )


def _extract_texts(function: str, arguments: list[list[str]]) -> list[dict[str, str]]:
    """Return the texts of each message in a call. A marker nested inside `t` is matched as a separate call."""
    if function in MARKERS:
        return [dict(zip(MARKERS[function], map(_parse_literal, arguments), strict=True))]
    return [{"english": _parse_literal(branch)} for branch in _split_branches(arguments[0]) if branch[0] not in MARKERS]


def _parse_arguments(code: str, start: int) -> list[list[str]]:
    """Return the lexemes of each argument of a call, skipping anything inside nested brackets."""
    arguments: list[list[str]] = [[]]
    depth = 0
    for match in LEXEME.finditer(code, start):
        lexeme = match[0]
        if lexeme in "([{":
            depth += 1
        elif lexeme in ")]}":
            depth -= 1

        if depth < 0:
            break
        if depth == 0 and lexeme == ",":
            arguments.append([])
        elif depth == 0:
            arguments[-1].append(lexeme)
    return [argument for argument in arguments if argument]


def _split_branches(lexemes: list[str]) -> list[list[str]]:
    """Return the possible results of an expression such as `a ? b : c`, without its conditions."""
    branches: list[list[str]] = [[]]
    for lexeme in lexemes:
        if lexeme == "?":
            branches[-1].clear()
        elif lexeme == ":":
            branches.append([])
        else:
            branches[-1].append(lexeme)
    return branches


def _parse_literal(lexemes: list[str]) -> str:
    """Return the value of a single string literal. Raises: ValueError."""
    [lexeme] = lexemes
    return str(json.loads(lexeme))
