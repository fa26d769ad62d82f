"""Test parsing of the file and folder paths that users type, and glob matching of names."""

from __future__ import annotations

import unicodedata

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.address import ROOT, SHARED_LIST, Address, address_of, is_pattern, literal_start, matcher

pytestmark = pytest.mark.quick

names = st.text(st.characters(exclude_characters="/", exclude_categories=["Cc", "Cn", "Cs"]), min_size=1).filter(
    lambda name: name not in {".", ".."}
)
addresses = st.builds(Address, st.lists(names, max_size=5).map(tuple), st.just(value=False))


@pytest.mark.parametrize(
    ("current", "word", "meant"),
    [
        ("/", "a.jpg", "/a.jpg"),
        ("/photos", "2026/a.jpg", "/photos/2026/a.jpg"),
        ("/photos", "/a.jpg", "/a.jpg"),
        ("/photos", "", "/photos"),
        ("/photos", ".", "/photos"),
        ("/photos", "./a//b/", "/photos/a/b"),
        ("/photos/2026", "..", "/photos"),
        ("/photos/2026", "../../..", "/"),
        ("/photos", "/..", "/"),
        ("/", "shared:", "shared:"),
        ("/photos", "shared:alice@example.org/trip", "shared:alice@example.org/trip"),
        ("shared:alice@example.org/trip", "day1", "shared:alice@example.org/trip/day1"),
        ("shared:alice@example.org/trip", "/a", "/a"),
        ("shared:alice@example.org/trip", "..", "shared:alice@example.org"),
        ("shared:alice@example.org", "..", "shared:"),
        ("shared:", "..", "/"),
        ("shared:", "bob@example.org", "shared:bob@example.org"),
        ("/", "./shared:x", "/shared:x"),
    ],
)
def test_path_is_resolved_relative_to_current_folder(current: str, word: str, meant: str) -> None:
    assert str(address_of(word, address_of(current))) == meant


@pytest.mark.lengthy
@given(addresses, addresses)
def test_address_string_round_trips_from_any_current_folder(address: Address, current: Address) -> None:
    assert address_of(str(address), current) == address


@given(addresses, names)
def test_parent_of_child_is_original_folder(folder: Address, name: str) -> None:
    assert folder.child(name).parent == folder
    assert folder.child(name).name == name


def test_share_lists_are_distinguished_from_their_contents() -> None:
    assert SHARED_LIST.is_shared_list
    assert address_of("shared:alice@example.org").is_shared_list
    assert not address_of("shared:alice@example.org/trip").is_shared_list
    assert not ROOT.is_shared_list


@pytest.mark.parametrize(
    ("pattern", "fitting", "others"),
    [
        ("*.jpg", ["a.jpg", ".jpg"], ["a.JPG", "a.jpg.txt"]),
        ("IMG_????.png", ["IMG_0001.png"], ["IMG_1.png", "IMG_00001.png"]),
        ("[ab]*", ["a", "bcd"], ["c"]),
        ("[!ab]*", ["c"], ["a"]),
        ("*", ["anything", "line"], []),
        ("a.b", ["a.b"], ["aXb"]),
    ],
)
def test_pattern_matches_whole_name_case_sensitively(pattern: str, fitting: list[str], others: list[str]) -> None:
    matches = matcher(pattern)
    assert [name for name in [*fitting, *others] if matches(name)] == fitting


@given(names)
def test_pattern_matching_ignores_unicode_normalisation_form(name: str) -> None:
    typed = "".join(f"[{letter}]" if letter in "*?[" else letter for letter in name)
    for form in ("NFC", "NFD"):
        assert matcher(unicodedata.normalize(form, typed))(name)


@given(names)
def test_literal_start_is_prefix_of_pattern(name: str) -> None:
    start = literal_start(name)
    assert name.startswith(start)
    assert is_pattern(name) == (start != name)
