"""Find the other ways to write a number, date, reference or name, such as "150000" for "150 000".

The index stores words as they were written. So each spelling has a quick test for word lists and for names' sort keys,
which may pass wrongly, and a pattern that decides. All text here has been normalised by `fold`.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.base.text.collation import sort_key, split_key_parts

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

_MONTHS = (
    "janvier january jan janv",
    "fevrier february feb fev fevr",
    "mars march mar",
    "avril april apr avr",
    "mai may",
    "juin june jun",
    "juillet july jul juil",
    "aout august aug",
    "septembre september sep sept",
    "octobre october oct",
    "novembre november nov",
    "decembre december dec",
)
_MONTH_NUMBERS = {name: number for number, names in enumerate(_MONTHS, 1) for name in names.split()}
_MONTH = f"(?:{'|'.join(_MONTH_NUMBERS)})"
_ORDINALS = ("er", "st", "nd", "rd", "th")
_DAY = f"[0-3]?[0-9](?:{'|'.join(_ORDINALS)})?"
_YEAR = "(?:19|20)[0-9]{2}"

# A whole number or date in a query. The first form that fits wins.
NUMBER = re.compile(
    rf"""(?<![^\s,/"])(?:
        (?P<date>[0-3]?\d[/.-](?:[0-3]?\d|{_MONTH})[/.-](?:{_YEAR}|\d\d) | {_YEAR}[/.-][01]?\d[/.-][0-3]?\d)
      | (?P<written_date>(?:{_DAY}\ {_MONTH}\.? | {_MONTH}\.?\ {_DAY},?)\ {_YEAR})
      | (?P<phone>(?=(?:[ .()+-]*\d){{8}})
            (?:(?:[(+]+|0(?=\d\d))\d+(?:[ .()-]+\d+)* | \d{{1,3}}(?P<gap>[ .-])\d{{1,3}}(?:(?P=gap)\d{{2,3}}){{2,}})
            (?!,\d))
      | (?P<groups>\d{{4,}}(?:[ -]\d{{4,}})+)
      | (?:[$€£\#]|n°\ ?)?(?P<whole>\d{{1,3}}(?:[ ,.']\d{{3}})+|\d+)(?:[.,](?P<fraction>\d\d?))?
            (?:\ ?(?:f\ ?cfa|cfa|xaf|frs)|[f€%])?
    )(?![^\s,/"])""",
    re.VERBOSE | re.ASCII,
)

# A number this long may be a phone number, which people group in many ways. Shorter ones only have groups of three.
_MIN_PHONE_DIGITS = 8
# A phone number without its country code or leading zero, in Cameroon, Kenya and France.
_NATIONAL_DIGITS = 9
_MAX_DIGITS = 30
_MAX_LEADING_ZEROS = 8
# Longer words are rarely acronyms, and trying one means reading every document that has its letters on their own.
_ACRONYM = re.compile("[a-z]{2,5}")
# Where N'Diaye, O'Brien, d'Almeida and Eto'o have their apostrophes.
_BEFORE_APOSTROPHE = re.compile(r"[mn](?=[^aeiouy]\w)|o(?=\w{4})|d(?=[aeiou]\w{5})|\w{2,}([ao])(?=\1$)")
_LETTERS_BY_FREQUENCY = "easintrloudcmpvgfbhqyxjwkz"
# An account, company or invoice number has at least this many letters and digits, and at least this many digits.
_MIN_IDENTIFIER_LENGTH = 8
_MIN_IDENTIFIER_DIGITS = 4
_MAX_IDENTIFIER_LENGTH = 48
# The longest phone number with its country code. Up to here, a number's own spellings already cover its groups.
_MAX_PHONE_DIGITS = 12
_RUN = re.compile("[a-z]+|[0-9]+")


class Spelling(NamedTuple):
    pattern: str
    may_be_in: Callable[[bytes], object]
    # A matching name's sort key has these parts, in order.
    key_parts: list[str]


def may_be_separate_words(text: str) -> bool:
    """Return whether the parts of a `NUMBER` also make sense on their own, as in "2025 2026"."""
    number = NUMBER.fullmatch(text)
    return not number or bool(number["groups"] or number["written_date"])


def list_spellings(text: str) -> list[Spelling]:
    """Return the other spellings of a word or a `NUMBER`."""
    number = NUMBER.fullmatch(text)
    if not number:
        return _spell_word(text) if text.isascii() else []
    if number["date"] or number["written_date"]:
        return _spell_date(text)
    digits = re.sub(r"\D", "", number["whole"] or text).lstrip("0") or "0"
    # Someone who types "07" doesn't want every 7.
    if len(digits) > _MAX_DIGITS or re.fullmatch(r"0+\d\d?", text):
        return []
    has_country_code = text.startswith(("+", "(+", "00")) or re.fullmatch(r"237[26]\d{8}", digits)
    if has_country_code and len(digits) > _NATIONAL_DIGITS + 1:
        digits = digits[-_NATIONAL_DIGITS:]
    fraction = (number["fraction"] or "").rstrip("0")
    ending = rf"[.,]{fraction}0*(?!\d)" if fraction else r"(?!\d)"
    return [spelling._replace(pattern=spelling.pattern + ending) for spelling in _spell_digits(digits)]


def spell_identifier(text: str) -> list[Spelling]:
    """Let a long identifier, such as an IBAN or "FA-2017-0010", match with any separators or none."""
    joined = "".join(_RUN.findall(text))
    has_length = _MIN_IDENTIFIER_LENGTH <= len(joined) <= _MAX_IDENTIFIER_LENGTH
    if not (has_length and text.isascii()) or sum(map(str.isdecimal, joined)) < _MIN_IDENTIFIER_DIGITS:
        return []
    number = NUMBER.fullmatch(text)
    if number and (number["fraction"] or number["written_date"] or len(joined) <= _MAX_PHONE_DIGITS):
        return []
    # Letters aren't anchored, because each typed group of letters is matched separately: see `parse_query`.
    first = rf"{joined[0]}(?<!\d\d)" if joined[0].isdecimal() else joined[0]
    pattern = r"[\W_]{0,3}".join([first, *joined[1:]]) + (r"(?!\d)" if joined[-1].isdecimal() else "")
    return [Spelling(pattern, partial(_has_groups, joined.encode()), list(joined.replace("0", "")))]


def _spell_digits(digits: str) -> list[Spelling]:
    """Return the spellings of a whole number. Their patterns don't say what may follow it."""
    if len(digits) >= _MIN_PHONE_DIGITS:
        codes = [r"\+\d", r"\+\d\d", r"\+\d{3}", r"00\d\d", r"00\d{3}"]
        if len(digits) >= _NATIONAL_DIGITS:
            codes.append(r"\d{3}")
        pattern = "[ .,()'/_-]{0,2}".join([_start_number(digits[0], codes), *digits[1:]])
        return [Spelling(pattern, partial(_has_groups, digits.encode()), list(digits.replace("0", "")))]
    joined = _start_number(digits)
    spellings = [Spelling(joined, re.compile(rf"{joined}(?!\d)".encode()).search, split_key_parts(digits))]
    grouped = f"{int(digits):,}"
    first, *rest = grouped.split(",")
    if rest:
        # A currency may be attached to either end.
        needles = [[f"{first} "], *([f" {group}"] for group in rest)]
        pattern = "[ ,.'_]".join([_start_number(first), *rest])
        spellings.append(Spelling(pattern, _make_list_test(needles), split_key_parts(grouped)))
    return spellings


def _start_number(digits: str, prefixes: Sequence[str] = ()) -> str:
    """Return a pattern for a number's first digits, which only leading zeros or one of `prefixes` may come before."""
    zeros = ["0" * count for count in range(_MAX_LEADING_ZEROS + 1)]
    # Look back after the digits, because a pattern that begins with plain text is much faster.
    return f"{digits}(?:" + "|".join(rf"(?<=(?<!\d){prefix}{digits})" for prefix in (*zeros, *prefixes)) + ")"


def _has_groups(joined: bytes, word_list: bytes) -> bool:
    """Return whether a word list has this number or identifier, in one word or several.

    Most documents have every single character as a word, so two such groups can't be next to each other, unless one
    is the first. In a phone number, only the first can be one at all.
    """
    if joined in word_list:
        return True
    allows_single = len(joined) > _NATIONAL_DIGITS or not joined.isdigit()
    # For each place where a group may end, whether that group may be a single character.
    ends = {len(joined): allows_single}
    # Work backwards, because the first group may have a country code attached.
    for end in range(len(joined), 0, -1):
        if end not in ends:
            continue
        if joined[:end] + b" " in word_list:
            return True
        for start in range(end - 1, 0, -1):
            group = joined[start:end] + b" "
            if group not in word_list:
                break
            if (end - start > 1 or ends[end]) and b" " + group in word_list:
                ends[start] = ends.get(start) or (allows_single and end - start > 1)
    return False


def _spell_date(text: str) -> list[Spelling]:
    """Return a date's spellings. The day comes before the month, unless that's impossible."""
    parts = [part for part in _RUN.findall(text) if part not in _ORDINALS]
    if re.fullmatch(_YEAR, parts[0]):
        parts.reverse()
    day, month, year = (_MONTH_NUMBERS.get(part) or int(part) for part in parts)
    if parts[0].isalpha() or month > len(_MONTHS):
        day, month = month, day
    if not 1 <= month <= len(_MONTHS):
        return []
    full_year = str(year) if re.fullmatch(_YEAR, parts[2]) else f"20{year:02}"
    days = [str(day), f"{day:02}", *(f"{day}{ending}" for ending in _ORDINALS)]
    names = _MONTHS[month - 1].split()
    months = [str(month), f"{month:02}", *names]
    years = [full_year, full_year[2:]]
    orders = [
        (days, months, years),
        ([full_year], months, days),
        (months if day > len(_MONTHS) else names, days, years),
    ]
    patterns = ["[ ,./_-]{1,3}".join(f"(?:{'|'.join(forms)})" for forms in order) for order in orders]
    needles = [[f"{years[1]} "], [f" {form} " for form in months], [f" {day}", f" {day:02}"]]
    compact = f"{full_year}{month:02}{day:02}"
    return [
        Spelling(rf"(?<!\d)(?:{'|'.join(patterns)})(?!\d)", _make_list_test(needles), split_key_parts(years[1])),
        Spelling(_start_number(compact), _make_list_test([[compact]]), [compact]),
    ]


def _spell_word(text: str) -> list[Spelling]:
    runs = _RUN.findall(text)
    if len(runs) > 1 and any(map(str.isdecimal, runs)):
        return [_spell_reference(runs)]
    if re.fullmatch(r"[a-z](\.[a-z])+\.?|[a-z]+'[a-z]+", text):
        return [_spell_joined(["".join(runs)], "")]
    spellings = []
    if _ACRONYM.fullmatch(text):
        spellings.append(_spell_joined(list(text), "."))
    if text.isalpha() and (start := _BEFORE_APOSTROPHE.match(text)):
        spellings.append(_spell_joined([start[0], text[start.end() :]], "'"))
    return spellings


def _spell_reference(runs: list[str]) -> Spelling:
    """Let "FAC-153" match with any separators and leading zeros."""
    runs = [run.lstrip("0") or "0" for run in runs]
    patterns = [rf"(?<!\d)0*{run}(?!\d)" if run.isdecimal() else f"{run}(?<![a-z]{run})" for run in runs]
    return Spelling(r"[\W_]*".join(patterns), _make_list_test([[run] for run in runs]), split_key_parts(" ".join(runs)))


def _spell_joined(words: list[str], separator: str) -> Spelling:
    text = separator.join(words)
    escaped = re.escape(text)
    # Ordinary words run this test on every document. A pattern that begins with a letter is the fastest to rule out.
    rarest = max(words, key=lambda word: (len(word), _LETTERS_BY_FREQUENCY.index(word[0])))
    find_rarest = re.compile(f"{rarest} (?<= {rarest} )".encode()).search
    has_all = _make_list_test([[f" {word} "] for word in words])
    return Spelling(
        rf"{escaped}(?<![a-z]{escaped})(?![a-z])",
        lambda word_list: find_rarest(word_list) and has_all(word_list),
        [sort_key(text).removesuffix(f" {text}")],
    )


def _make_list_test(needles: list[list[str]]) -> Callable[[bytes], bool]:
    """Return a function that checks that a word list contains one string from each of these lists."""
    encoded = [[needle.encode() for needle in choices] for choices in needles]
    return lambda word_list: all(any(map(word_list.__contains__, choices)) for choices in encoded)
