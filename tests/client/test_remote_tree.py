"""Test that a gateway's folder listing never produces local paths outside the chosen folder."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.places import Places, RemotePlace
from cloudgrpc.client.transfers.folder_download import tree_into
from cloudgrpc.errors import InvalidField, LocalFile, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick

TARGET = Path("/home/alice/target")
PARTS = st.sampled_from(["..", ".", "/", "\\", "\0", "etc", "~", " ", "\n", "é", "\u202e"])
NAMES = st.lists(PARTS, max_size=4).map("".join)


def file(name: str) -> RemotePlace:
    return RemotePlace("f" * 32, name, f"/{name}", pb.FileEntry(filename=name))


def folder(name: str, entry_id: str = "") -> RemotePlace:
    return RemotePlace(entry_id, name, f"/{name}", folder=pb.FolderEntry(folder_name=name))


def fake_listing(children: dict[str, list[RemotePlace]]) -> Places:
    """Return a stub for `Places` that lists the given entries, keyed by folder ID."""

    def listed(place: RemotePlace, **_: object) -> Iterator[RemotePlace]:
        return iter(children.get(place.entry_id, []))

    return cast("Places", SimpleNamespace(children=listed))


@pytest.mark.lengthy
@given(names=st.lists(NAMES, max_size=4), inner=st.lists(NAMES, max_size=4))
def test_names_from_gateway_never_escape_target(names: list[str], inner: list[str]) -> None:
    places = fake_listing({"top": [*map(file, names), folder("in", "in")], "in": [folder(name) for name in inner]})
    tree = tree_into(places, [folder("top", "top")], TARGET)
    for entry in [*tree.folders, *tree.files]:
        normal = Path(os.path.normpath(entry.path))
        assert normal == entry.path
        assert normal.parts[: len(TARGET.parts) + 1] == (*TARGET.parts, "top")
    assert len(tree.folders) + len(tree.files) + len(tree.failures) == 2 + len(names) + len(inner)


def test_invalid_name_is_reported_and_other_files_are_kept() -> None:
    tree = tree_into(fake_listing({"top": [file("../x"), file("good")]}), [folder("top", "top")], TARGET)
    assert [entry.path for entry in tree.files] == [TARGET / "top" / "good"]
    assert [type(failure) for failure in tree.failures] == [InvalidField]
    with pytest.raises(InvalidField):
        tree_into(fake_listing({}), [file("../x")], TARGET)


def test_only_one_of_two_files_with_same_name_is_downloaded() -> None:
    tree = tree_into(fake_listing({"top": [file("e\u0301"), file("\u00e9")]}), [folder("top", "top")], TARGET)
    assert len(tree.files) == 1
    assert [type(failure) for failure in tree.failures] == [LocalFile]
    with pytest.raises(UsageWrong, match="one would overwrite the other"):
        tree_into(fake_listing({}), [file("a"), file("a")], TARGET)


def test_root_folder_maps_to_target_itself() -> None:
    tree = tree_into(fake_listing({"": [file("a")]}), [folder("")], TARGET)
    assert [entry.path for entry in (*tree.folders, *tree.files)] == [TARGET, TARGET / "a"]
