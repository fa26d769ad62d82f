"""Valid file and folder names (spec §5), and when two names count as equal."""

from __future__ import annotations

import unicodedata

import pytest
from hypothesis import assume, example, given
from hypothesis import strategies as st

from cloudgrpc.core.files.paths import (
    MAX_NAME_BYTES,
    MAX_PATH_BYTES,
    check_name,
    find_free_name,
    make_numbered_name,
    name_key,
    split_path,
)
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

CONTROLS = [chr(point) for point in [*range(0x20), *range(0x7F, 0xA0)]]
CONTROLS += [chr(point) for point in range(0xFDD0, 0xFDF0)]  # noncharacters, as on the next line
CONTROLS += [chr(plane * 0x10000 + last) for plane in range(17) for last in (0xFFFE, 0xFFFF)]
PLAIN = st.characters(exclude_categories=["Cs"], exclude_characters=["/", "\u202e", *CONTROLS])
# 40 characters of up to 4 bytes each fit in 255 bytes. The composed form can be longer, so the filter checks its
# length.
NAMES = st.text(PLAIN, min_size=1, max_size=40).filter(
    lambda name: name not in {".", ".."} and len(name_key(name).encode()) <= MAX_NAME_BYTES
)


def is_valid_name(text: str) -> bool:
    try:
        check_name(text, "filename")
    except InvalidField:
        return False
    return True


@given(NAMES)
@example("...")
@example(".hidden")
@example("a\\b")
@example("é" * 127)
@example("👍" * 63)
@example("\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u2066\u2067\u2068\u2069a")
def test_valid_name_is_returned_unchanged(name: str) -> None:
    assert check_name(name, "filename") == name


@given(
    st.text(PLAIN, max_size=20), st.sampled_from([*CONTROLS, "\u202e", "/", "\ud800", "\udfff"]), st.text(max_size=5)
)
@example("", "\0", "")
@example("", "\ufffe", "")
def test_name_with_slash_control_character_or_bidi_override_is_rejected(before: str, bad: str, after: str) -> None:
    assert not is_valid_name(before + bad + after)


@pytest.mark.parametrize("name", ["", ".", "..", "x" * 256, "é" * 128, "👍" * 64])
def test_empty_dot_and_overlong_names_are_rejected(name: str) -> None:
    with pytest.raises(InvalidField, match=r"^folder_name: "):
        check_name(name, "folder_name")


@given(st.text())
@example("\u0958" * 85)  # each character becomes two in the composed form
def test_name_key_of_valid_name_is_also_valid(text: str) -> None:
    assume(is_valid_name(text))
    for form in (text, name_key(text)):
        assert 1 <= len(form.encode()) <= MAX_NAME_BYTES
        assert "/" not in form
        assert "\0" not in form
        assert form not in {".", ".."}
        assert is_valid_name(form)


@given(st.text())
def test_name_key_is_idempotent(name: str) -> None:
    assert name_key(name_key(name)) == name_key(name)


@given(st.text(), st.sampled_from(["NFC", "NFD"]))
@example("é", "NFD")
def test_name_key_ignores_unicode_normalisation_form(name: str, form: str) -> None:
    assert name_key(unicodedata.normalize(form, name)) == name_key(name)  # type: ignore[arg-type]


@pytest.mark.parametrize(("one", "other"), [("a", "A"), ("a", "a "), ("ss", "ß"), ("1", "¹"), ("fi", "ﬁ")])
def test_distinguishable_names_have_different_keys(one: str, other: str) -> None:
    assert name_key(one) != name_key(other)


@given(st.lists(NAMES, max_size=6), st.lists(st.sampled_from(["/", "//", "///"]), min_size=7, max_size=7))
def test_split_path_ignores_repeated_slashes(names: list[str], slashes: list[str]) -> None:
    path = "".join(slash + name for slash, name in zip(slashes, names, strict=False)) + slashes[-1]
    assert split_path(path) == names


@given(st.text())
def test_split_path_returns_valid_names_or_rejects_path(text: str) -> None:
    try:
        names = split_path("/" + text)
    except InvalidField:
        return
    assert all(is_valid_name(name) for name in names)


@pytest.mark.parametrize("path", ["", "a", "a/b", "./a", "/a/../b", "/.", "/a\0", "/" + "x/" * MAX_PATH_BYTES])
def test_relative_dotted_or_overlong_path_is_rejected(path: str) -> None:
    with pytest.raises(InvalidField, match=r"^path: "):
        split_path(path)


@pytest.mark.timeout(30)
def test_name_with_megabyte_of_accents_is_rejected_quickly() -> None:
    """Normalising such a name takes minutes, during which the server couldn't respond to anyone else."""
    with pytest.raises(InvalidField, match="longer than"):
        check_name("a" + "\u0301\u0316" * 500_000, "name")


@pytest.mark.parametrize(
    ("name", "free"),
    [
        ("a.jpg", "a (2).jpg"),
        ("a", "a (2)"),
        (".bashrc", ".bashrc (2)"),
        ("a.tar.gz", "a.tar (2).gz"),
        ("a (2).jpg", "a (2) (2).jpg"),
        ("a. no ending, but a sentence", "a. no ending, but a sentence (2)"),
        ("x" * 255, "x" * 251 + " (2)"),
        ("\U0001f44d" * 63, "\U0001f44d" * 62 + " (2)"),
        ("x" * 251 + ".jpg", "x" * 247 + " (2).jpg"),
    ],
)
def test_free_name_inserts_number_before_extension(name: str, free: str) -> None:
    assert find_free_name(name, lambda _: False) == free


@given(NAMES, st.sets(st.integers(2, 40)))
def test_free_name_is_valid_unused_and_found_with_few_lookups(name: str, numbers: set[int]) -> None:
    taken = {make_numbered_name(name, number) for number in numbers}
    checked: list[str] = []
    free = find_free_name(name, lambda candidate: checked.append(candidate) or candidate in taken)
    assert free not in taken
    assert is_valid_name(free)
    assert len(checked) <= 14, "not one question for each that is taken"
    if numbers == set(range(2, len(numbers) + 2)):
        assert free == make_numbered_name(name, len(numbers) + 2)
