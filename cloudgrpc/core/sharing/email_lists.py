"""Extract email addresses from a list pasted from an email, a chat or a spreadsheet."""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from dataclasses import dataclass
from urllib.parse import unquote

from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.errors import InvalidField

MAX_ADDRESSES = 200
CHARS_PER_ADDRESS = 250
MAX_CHARS = MAX_ADDRESSES * CHARS_PER_ADDRESS

_MAILTO = re.compile(r"mailto:([^\s?<>()\"]*)(?:\?[^\s<>()\"]*)?", re.IGNORECASE)
_QUOTED = re.compile(r'"([^"]*)"(\s*<)?')
_BRACKETED = re.compile(r"<([^<>]*)>")
_WORD = re.compile(r"[^\s,;:|()\[\]<>]+")

# A word that ends in a domain but has no @ is probably a mistyped address.
_DOMAIN = re.compile(r"\w\.[a-z]{2,}\Z")

# Captures an address without any surrounding quotes, bullets, emoji or bold markers.
_BARE_ADDRESS = re.compile(r"[^\w+@]*+([^@]*+@.*[^\W_])")

# Matches a line such as "1.name@...", where the number could be a list marker or part of the address.
_NUMBERED = re.compile(r"^ *\d{1,3}[.-][^\s@,;:|()\[\]<>\"]+@", re.MULTILINE)

# Matches an address that a phone has broken by inserting a space after a dot.
_BROKEN = re.compile(r"(?<!\S)[a-z]{2,}\. [^\s,;<]+@[^\s,;]+")

# Matches a word and an address separated by a space, comma or semicolon, which could be a mistyped dot.
_SPLIT = re.compile(
    r"""(?<![^\s,;:|("'])(?P<word>\w[\w.'+-]{0,63}+)(?P<gap>[^\S\t]*+[,;]?+[^\S\t]*+)(?<=[\s,;])"""
    r"""(?P<mailbox>[\w.'+-]{1,64}+)@[^\s,;"|()<>]++(?![^<>]*+>|"?\s*<)"""
)

# Matches a multi-line CSV cell that contains at most one address, and none on its first line.
_MULTILINE_CELL = re.compile(r'(?<![^\n\t,;])"[^"@\n]*+\n[^"@]*+@?[^"@]*+"(?![^\r\n\t,;])')

_NAME = re.compile(r"[^\W\d_][\w'.-]*[ ,;]+\Z")

# Matches an address with a dot typed instead of the @. A country-code domain needs a second dot, because "jean.de"
# could be the start of a name.
_MISTYPED_ADDRESS = re.compile(r"\.(com|org|net|[\w-]+\.[a-z]{2})\Z")
# The title of a spreadsheet's email column, in English or French.
_COLUMN_TITLE = re.compile(
    r"(?<![^\W_])(?:e?mail(?:address)?|courriel|mél|adresse|address)(?:e?s)?(?![^\W_])", re.IGNORECASE
)
_CONJUNCTIONS = frozenset({"and", "or", "et", "ou"})

_REPLACEMENTS = {"\u2019": "'", "\uff0c": ",", "\uff1b": ";", "\uff20": "@", "&lt;": "<", "&gt;": ">"}


@dataclass(frozen=True)
class EmailList:
    """The normalised addresses, and the parts of the text that couldn't be parsed. Neither list has duplicates."""

    emails: list[str]
    unclear: list[str]


def parse(text: str, field: str, max_addresses: int = MAX_ADDRESSES) -> EmailList:
    """Return the addresses in pasted text, along with the parts that the user needs to correct.

    Names next to an address are ignored, and so is a header row.

    An ambiguous address is reported as unclear rather than guessed, because a wrong guess would share files with the
    wrong person. This applies to numbered lists such as "1.name@...", an address with a space after a dot, a name
    joined to an address, and a word that could be the first part of an address. `field` is the request field to name in
    errors.

    Raises: InvalidField if the list is empty or too long.
    """
    max_chars = max_addresses * CHARS_PER_ADDRESS
    if len(text) > max_chars:
        raise InvalidField(field=field, reason=field_errors.TooManyValues(maximum=max_chars, unit="characters"))
    visible = _normalise(text)
    emails = dict[str, None]()
    unclear = dict[str, None]()
    is_numbered = len(_NUMBERED.findall(visible)) > 1
    lines = visible.splitlines()
    table = _detect_table_shape(lines)
    for line in _without_header(lines):
        if is_numbered and _NUMBERED.match(line):
            unclear[" ".join(line.split())] = None
            continue
        rest, split_addresses = _extract_split_addresses(line, table)
        unclear |= dict.fromkeys([*split_addresses, *_BROKEN.findall(rest)])
        bracketed = set(_BRACKETED.findall(line))
        if split_addresses and "@" not in rest:
            continue
        for candidate in _find_candidates(_BROKEN.sub(" ", rest)):
            if _has_joined_name(candidate) and candidate not in bracketed:
                unclear[" ".join(candidate.split())] = None
                continue
            try:
                emails[check_email(candidate)] = None
            except InvalidField:
                unclear[" ".join(candidate.split())] = None
    if len(emails) > max_addresses:
        raise InvalidField(field=field, reason=field_errors.TooManyValues(maximum=max_addresses, unit="addresses"))
    if not emails and not unclear:
        raise InvalidField(field=field, reason=field_errors.EmptyValue())
    return EmailList(list(emails), list(unclear))


def _normalise(text: str) -> str:
    # Strip invisible characters, because phones insert text direction marks.
    visible = "".join(char for char in text if unicodedata.category(char) != "Cf")
    # macOS may store an accent apart from its letter, which would make it a different address.
    visible = unicodedata.normalize("NFC", visible)
    for typed, plain in _REPLACEMENTS.items():
        visible = visible.replace(typed, plain)
    return _MULTILINE_CELL.sub(lambda cell: " ".join(cell[0].split()), visible)


def _without_header(lines: list[str]) -> list[str]:
    """Drop the first row if it names an email column. Any other row without an address may be a person who has none."""
    rows = [line for line in lines if line.strip()]
    if len(rows) < 2:
        return rows
    has_address = "@" in rows[0] or any(_DOMAIN.search(word.strip('"')) for word in _WORD.findall(rows[0]))
    return rows[1:] if _COLUMN_TITLE.search(rows[0]) and not has_address else rows


def _detect_row_shape(line: str) -> tuple[str, int]:
    """Return the line's cell separator, and how many times it appears outside quotes."""
    bare = _QUOTED.sub("", line)
    separator = next((char for char in "\t;" if char in bare), ",")
    return separator, bare.count(separator)


def _detect_table_shape(lines: list[str]) -> tuple[str, int] | None:
    """Return the usual separator and separator count if the lines form a table, or None otherwise."""
    rows = [line for line in lines if line.strip()]
    shapes = Counter(map(_detect_row_shape, rows))
    # A list in which every address has the same typo, such as a comma for a dot, looks like a two-column table. So a
    # table must also have a row without an address, a row that doesn't start in lower case, or a third column.
    has_names = any("@" not in row or not row[0].islower() or _detect_row_shape(row)[1] > 1 for row in rows)
    usual = [shape for shape, count in shapes.items() if count > 1 and 2 * count >= len(rows)]
    return min(usual) if usual and has_names else None


def _extract_split_addresses(line: str, table: tuple[str, int] | None) -> tuple[str, list[str]]:
    """Remove addresses that a typo may have split. Return the rest of the line, and the removed text."""
    separator = table[0] if table and _detect_row_shape(line) == table else "\t"
    matches = [match for match in _SPLIT.finditer(line) if _is_split(match, separator)]
    rest = line
    for match in reversed(matches):
        rest = f"{rest[: match.start()]} {rest[match.end() :]}"
    return rest, [" ".join(match[0].split()) for match in matches]


def _is_split(match: re.Match[str], separator: str) -> bool:
    """Return whether the word before an address could be part of it, as in `marie abena@example.org`.

    The word is treated as a name instead if it's in a different cell, if the address repeats it, or if it completes a
    full name. A word that appeared earlier in the line, as in `Marie Abena;Marie Abena@example.org`, doesn't count as
    completing a name.
    """
    word = match["word"]
    before = match.string[: match.start()]
    is_quoted = before.count('"') % 2 == 1
    if separator in match["gap"] and not is_quoted:
        return False
    letters = _fold_letters(word)
    if not letters or word in _CONJUNCTIONS or _MISTYPED_ADDRESS.search(word):
        return False
    mailbox = _fold_letters(match["mailbox"])
    if mailbox.startswith(letters) or (len(letters) > 2 and letters in mailbox):
        return False
    is_repeated = "@" not in before and letters in map(_fold_letters, _WORD.findall(before))
    if word[0].islower() or is_repeated:
        return True
    is_list_item = "@" in before and match["gap"] in {", ", "; "}
    cell = before.rpartition(separator)[2]
    return not (is_list_item or _NAME.search(cell[-80:]))


def _fold_letters(word: str) -> str:
    """Return the letters of a word in lower case and without accents."""
    return "".join(filter(str.isalpha, unicodedata.normalize("NFKD", word.lower())))


def _find_candidates(line: str) -> list[str]:
    """Return the strings in a line that are meant to be addresses.

    A line with tabs, or with at most one address, is treated as a single person, whatever their name contains.
    """
    line = _MAILTO.sub(lambda found: unquote(found[1]), line)
    line = _QUOTED.sub(_strip_quotes, line)
    separator = ";" if ";" in line else ","
    people = [line] if line.count("@") < 2 or "\t" in line else line.split(separator)
    return [candidate for person in people for candidate in _parse_person(person)]


def _strip_quotes(match: re.Match[str]) -> str:
    """Strip CSV quotes, or drop a quoted name before "<", which could be mistaken for another address."""
    if match[2]:
        return "<"
    quoted = match[1]
    if "@" not in quoted:
        quoted = quoted.replace(",", " ").replace(";", " ")
    return f" {quoted} "


def _parse_person(text: str) -> list[str]:
    """Return the candidate addresses in one person's entry, such as `Jean Dupont <jean@example.org>`.

    After splitting, the contents of angle brackets are at the odd indexes. Outside the brackets, a word is a candidate
    if it contains an @, or if it ends in a domain and so could be a mistyped address. Text with no @ is returned whole,
    so that the caller reports it as unclear.
    """
    parts = _BRACKETED.split(text.replace('"', " "))
    candidates = []
    for index, part in enumerate(parts):
        if index % 2:
            candidates.append(part.strip().strip("'").strip())
        else:
            words = map(_strip_decoration, _WORD.findall(part))
            # Text before an angle bracket is the person's name.
            is_name = index + 1 < len(parts)
            candidates += [word for word in words if "@" in word or (_DOMAIN.search(word) and not is_name)]
    if any("@" in candidate for candidate in candidates):
        return list(filter(None, candidates))
    return [text.strip(" \t,;")] if _WORD.search(text) else []


def _strip_decoration(word: str) -> str:
    if not (inner := _BARE_ADDRESS.match(word)):
        return word.strip("'.")
    # Chat apps mark _italic_ text with underscores, which aren't part of the address.
    return inner[1].lstrip("_") if "_" in word[inner.end() :] else inner[1]


def _has_joined_name(candidate: str) -> bool:
    """Return whether an unusual character joins a name to the address, as in Carl=c@example.org."""
    return any(char in "=/" or (not char.isascii() and unicodedata.category(char)[0] in "PS") for char in candidate)
