"""Patterns for finding files and folders by name."""

from __future__ import annotations

import fnmatch
import re
import unicodedata

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.files.name_patterns import WILDCARDS, NamePattern
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

LETTERS = st.text("aAbÄä.é\u0301*?[]!-^ß", max_size=8)
PLAIN = st.text("aAb.*?[]!-^", max_size=8)


def matches(pattern: str, name: str) -> bool:
    return NamePattern(pattern, "name").matches(name)


@given(LETTERS, LETTERS)
@example("???", "ß\u0301")  # in upper case, the accent joins the second S
def test_matching_ignores_case_and_unicode_normalisation(pattern: str, name: str) -> None:
    expected = matches(pattern, name)
    for transform in (str.upper, str.lower, lambda text: unicodedata.normalize("NFD", text)):
        assert matches(pattern, transform(name)) == matches(transform(pattern), name) == expected


@pytest.mark.parametrize(
    ("typed", "name"),
    [
        ("recu", "Reçu.pdf"),
        ("REÇU", "recu.pdf"),
        ("recu", "Rec\u0327u.pdf"),
        ("oenologie", "Œnologie"),
        ("œuvre", "oeuvre"),
        ("vitae", "curriculum vitæ"),
        ("strasse", "STRAẞE"),
        ("fiche", "ﬁche"),
        ("l'ete", "L\u2019été"),
        ("l\u2019ete", "l\u00b4été"),
        ("l'ete", "l`ete"),
        ("1-2", "1\u20132"),
        ("mbong", "Mbɔŋg"),
        ("istanbul", "İstanbul"),
        ("οδοσ", "ΟΔΌΣ"),
        ("*ecu*.PDF", "Reçu 2.pdf"),
        ("c?ur", "cœur"),
        ("*[[]2024]*", "Été [2024]"),
        ("*なに\uff1f*", "なに\uff1f.txt"),
        ("00", "IMG_2007"),
        ("007", "IMG_2007"),
    ],
)
def test_name_matches_alternative_spellings(typed: str, name: str) -> None:
    assert matches(typed, name)
    assert passes_index_filter(typed, name)


@pytest.mark.parametrize(
    ("typed", "name"), [("か", "が"), ("कि", "का"), ("\uff1f", "a"), ("007", "7"), ("\uff0a", "a")]
)
def test_meaningful_character_differences_are_not_ignored(typed: str, name: str) -> None:
    assert not matches(typed, name)


def passes_index_filter(pattern: str, name: str) -> bool:
    return re.search(".*".join(NamePattern(pattern, "name").key_parts), sort_key(name).partition(" ")[0]) is not None


@pytest.mark.lengthy
@given(st.text("aBœ019_ ٣か\u3099é]", max_size=8), st.data())
def test_index_filter_never_excludes_matching_name(name: str, data: st.DataObject) -> None:
    pieces = [data.draw(st.sampled_from([char, char, "?", "*", f"[{char}x]", "[!]x]"])) for char in name]
    for pattern in ("".join(pieces), name[data.draw(st.slices(len(name)))]):
        assert not matches(pattern, name) or passes_index_filter(pattern, name)


@given(PLAIN, PLAIN)
def test_pattern_with_wildcards_is_glob_and_otherwise_substring(pattern: str, name: str) -> None:
    if WILDCARDS.isdisjoint(pattern):
        assert matches(pattern, name) == (pattern.lower() in name.lower())
    else:
        is_exact = name.lower() == pattern.lower()
        assert matches(pattern, name) == (is_exact or fnmatch.fnmatchcase(name.lower(), pattern.lower()))


def test_pattern_with_many_stars_is_not_slow() -> None:
    assert not matches("*a" * 120, "a" * 119 + "b" * 136)


@pytest.mark.parametrize("pattern", ["a" * 256, "é" * 128, "\u0301\u0327" * 500_000])
def test_pattern_longer_than_max_name_length_is_rejected(pattern: str) -> None:
    with pytest.raises(InvalidField, match="name"):
        NamePattern(pattern, "name")
