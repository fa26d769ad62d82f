"""Tests that names in archives can be extracted on every system, and never escape the target folder."""

from __future__ import annotations

from pathlib import PurePosixPath, PureWindowsPath

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.files.archive_names import FolderNames, make_portable
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick


def is_valid(name: str) -> bool:
    try:
        check_name(name, "name")
    except InvalidField:
        return False
    return True


NAMES = st.one_of(
    st.text(st.sampled_from('.\\: aCNULcon1"?*|<>é'), max_size=12), st.text(max_size=20), st.just("..\\..\\x")
).filter(is_valid)


@given(NAMES)
def test_portable_name_cannot_escape_its_folder(name: str) -> None:
    stored = make_portable(name)
    for kind in (PurePosixPath, PureWindowsPath):
        path = kind(stored)
        assert path.parts == (stored,)
        assert not path.is_absolute()
        assert not path.drive
    assert stored.strip(". ")
    assert stored[-1] not in ". "


@pytest.mark.parametrize("name", ["IMG_1.jpg", "Été à Douala.pdf", ".profile", "a b (2).txt", "console.log", "Ⅷ.txt"])
def test_ordinary_names_are_unchanged(name: str) -> None:
    assert make_portable(name) == name


@pytest.mark.parametrize(
    ("name", "stored"),
    [("C:", "C_"), ("..\\x", ".._x"), ("nul", "_nul"), ("Con.txt", "_Con.txt"), ("a.", "a_"), ("who?", "who_")],
)
def test_names_invalid_on_some_systems_are_changed(name: str, stored: str) -> None:
    assert make_portable(name) == stored


@pytest.mark.parametrize("name", ["icon.png", "Bordeaux.jpg", "main.aux", "falcon", "telecom1.txt"])
def test_name_that_only_ends_in_a_device_name_is_unchanged(name: str) -> None:
    assert make_portable(name) == name


@given(st.lists(NAMES, max_size=12))
def test_names_in_folder_are_unique_ignoring_case(names: list[str]) -> None:
    stored = [name.casefold() for name in FolderNames().add_all(names)]
    assert len(set(stored)) == len(stored)


def test_duplicate_names_are_numbered() -> None:
    assert FolderNames().add_all(["a.txt", "a.txt", "A.TXT"]) == ["a.txt", "a (2).txt", "A (3).TXT"]


def test_renamed_entry_never_takes_a_valid_name() -> None:
    names = ["a:b", "a_b", "c", "c", "c (2)"]
    assert FolderNames().add_all(names) == ["a_b (2)", "a_b", "c", "c (3)", "c (2)"]
