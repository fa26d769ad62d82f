"""Parse .gitignore patterns, following gitignore(5).

A rule only matches the item that it names, never that item's contents. Otherwise, `!*/` would bring back every file in
every folder. Unlike in git, `?` and `[…]` match a character rather than a byte.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

POSIX_CLASSES = {
    "alnum": "0-9A-Za-z",
    "alpha": "A-Za-z",
    "blank": r" \t",
    "cntrl": r"\x00-\x1f\x7f",
    "digit": "0-9",
    "graph": "!-~",
    "lower": "a-z",
    "print": " -~",
    "punct": r"!-/:-@\[-`{-~",
    "space": r" \t\n\r",
    "upper": "A-Z",
    "xdigit": "0-9A-Fa-f",
}
# One element of a pattern. A ] at the start of a bracket expression is a member, not its end.
TOKEN = re.compile(r"\*+|\\.|\[(?P<negation>[!^]?+)(?P<members>\]?+(?:\[:\w*:\]|\\.|[^]\\])*+)\]|.", re.DOTALL)
BRACKET_MEMBER = re.compile(r"\[:(?P<name>\w*):\]|\\?(?P<first>.)(?:-\\?(?P<last>.))?", re.DOTALL)
# Everything before a line's trailing blanks, which only count if they're escaped.
WITHOUT_TRAILING_BLANKS = re.compile(r"(?:\s*+(?:\\.|\S))*", re.DOTALL)
NEVER = "(?!)"
ANY_FOLDERS = "(?:[^/]+/)*?"


@dataclass(frozen=True)
class IgnoreRule:
    regex: re.Pattern[str]
    is_negated: bool = False
    is_folder_only: bool = False
    # Whether `regex` is for the whole path, rather than for a name at any depth.
    is_anchored: bool = True

    def matches(self, path: str, name: str, *, is_folder: bool) -> bool:
        """Return whether the rule names the item at the relative `path`, whose last component is `name`."""
        if self.is_folder_only and not is_folder:
            return False
        return self.regex.fullmatch(path if self.is_anchored else name) is not None


def parse_rule(line: str, flags: re.RegexFlag = re.NOFLAG) -> IgnoreRule | None:
    """Return the rule on a line, or None for a blank line or a comment. Raises: ValueError."""
    pattern = strip_trailing_blanks(line)
    if not pattern or pattern.startswith("#"):
        return None
    if pattern == "!":
        raise ValueError("! must be followed by a pattern")
    glob = pattern.removeprefix("!").removesuffix("/")
    regex = re.compile(_translate_path(glob.removeprefix("/")), re.DOTALL | flags)
    return IgnoreRule(regex, pattern.startswith("!"), is_folder_only=pattern.endswith("/"), is_anchored="/" in glob)


def strip_trailing_blanks(line: str) -> str:
    kept = WITHOUT_TRAILING_BLANKS.match(line)
    return kept[0] if kept else ""


def _translate_path(glob: str) -> str:
    components: list[list[str]] = [[]]
    for token in TOKEN.finditer(glob):
        if token[0] in {"/", "\\/"}:
            components.append([])
        else:
            components[-1].append(token[0])
    *folders, last = components
    between_double_stars = [""]
    for tokens in folders:
        if _is_double_star(tokens):
            between_double_stars.append("")
        else:
            between_double_stars[-1] += _translate_name(tokens, end="/")
    between_double_stars[-1] += ".+" if _is_double_star(last) else _translate_name(last, end=r"\Z")
    # As in `_translate_name`, the earliest match of each part is always the best, so it's never reconsidered.
    return between_double_stars[0] + "".join(f"(?>{ANY_FOLDERS}{part})" for part in between_double_stars[1:])


def _is_double_star(tokens: list[str]) -> bool:
    return len(tokens) == 1 and tokens[0].startswith("**")


def _translate_name(tokens: list[str], end: str) -> str:
    """Return a regular expression for one path component, followed by `end`."""
    between_stars = [""]
    for token in tokens:
        if token.startswith("*"):
            between_stars.append("")
        else:
            between_stars[-1] += _translate_character(token)
    between_stars[-1] += end
    # Atomic groups stop a pattern with many stars from taking exponential time.
    return between_stars[0] + "".join(f"(?>[^/]*?{part})" for part in between_stars[1:])


def _translate_character(element: str) -> str:
    if element == "?":
        return "[^/]"
    if element == "[":
        # Git ignores a pattern with an unclosed bracket.
        return NEVER
    if element == "\\":
        raise ValueError("a backslash must be followed by a character")
    bracket = TOKEN.fullmatch(element)
    if bracket is None or bracket["members"] is None:
        return re.escape(element[-1])
    members = "".join(map(_translate_bracket_member, BRACKET_MEMBER.finditer(bracket["members"])))
    return f"(?!/)[{'^' if bracket['negation'] else ''}{members}]"


def _translate_bracket_member(member: re.Match[str]) -> str:
    if member["name"] is not None:
        if member["name"] not in POSIX_CLASSES:
            raise ValueError(f"{member[0]} isn't a character class")
        return POSIX_CLASSES[member["name"]]
    first, last = member["first"], member["last"] or member["first"]
    if first > last:
        raise ValueError(f"the range {member[0]} is backwards")
    return f"{re.escape(first)}-{re.escape(last)}"
