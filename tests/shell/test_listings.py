"""Test the pure functions behind read-only shell commands: totals, trees, bars, tables, `find` arguments and text
detection.
"""

from __future__ import annotations

import argparse
from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.places import RemotePlace
from cloudgrpc.client.search import path_from
from cloudgrpc.client.shell.commands.find import build_request, split_arguments
from cloudgrpc.client.shell.files import storage_bar
from cloudgrpc.client.shell.files.folder_tree import mark_last
from cloudgrpc.client.shell.files.printing import ensure_plain_text
from cloudgrpc.client.shell.files.usage import FolderSizeTotals
from cloudgrpc.client.terminal.sizes import parse_size
from cloudgrpc.client.terminal.stream_table import StreamTable
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

NOON = datetime(2026, 11, 23, 12, tzinfo=UTC)


def file(path: str, size_bytes: int) -> RemotePlace:
    return RemotePlace("0" * 32, path.rpartition("/")[2], path, pb.FileEntry(file_size=size_bytes))


def folder(path: str) -> RemotePlace:
    return RemotePlace("0" * 32, path.rpartition("/")[2], path, folder=pb.FolderEntry())


def folder_totals(top: str, depth: int, *places: RemotePlace) -> list[tuple[str, int, int]]:
    sums = FolderSizeTotals(top, depth)
    for place in places:
        sums.add(place)
    return [(path, total.size, total.files) for path, total in sums.list_largest_first()]


def test_folder_sizes_are_summed_to_given_depth_with_total_last() -> None:
    entries = [file("/a/x", 1), file("/a/b/y", 10), file("/c/z", 100), file("/top", 1000), folder("/empty")]
    assert folder_totals("/", 1, *entries) == [("/c", 100, 1), ("/a", 11, 2), ("/empty", 0, 0), ("/", 1111, 4)]
    assert folder_totals("/", 0, *entries) == [("/", 1111, 4)]
    assert folder_totals("/a", 2, *entries[:2]) == [("/a/b", 10, 1), ("/a", 11, 2)]


def test_single_file_and_empty_folder_each_have_a_total() -> None:
    assert folder_totals("/a/x", 1, file("/a/x", 7)) == [("/a/x", 7, 1)]
    assert folder_totals("/a", 1) == [("/a", 0, 0)]


def test_totals_use_typed_name_regardless_of_stored_unicode_form() -> None:
    assert folder_totals("/cafe\u0301", 1, file("/café/x", 7)) == [("/cafe\u0301", 7, 1)]


def test_search_result_in_share_uses_shell_path() -> None:
    assert path_from("/photos", "/photos/a.jpg") == "/photos/a.jpg"
    assert path_from("shared:alice@example.org/trip (2)/day1", "/trip/day1/a.jpg") == (
        "shared:alice@example.org/trip (2)/day1/a.jpg"
    )


@given(st.lists(st.integers()))
def test_with_last_marks_only_the_last_item(things: list[int]) -> None:
    pairs = list(mark_last(things))
    assert [item for item, _ in pairs] == things
    assert [is_last for _, is_last in pairs] == [False] * (len(things) - 1) + [True] * bool(things)


@pytest.mark.parametrize(
    ("word", "meant"),
    [("0", 0), ("12", 12), ("10k", 10240), ("1.5M", 1572864), ("2GB", 2 << 30), ("1 KiB", 1024), ("1TB", 1 << 40)],
)
def test_size_parses_human_readable_units(word: str, meant: int) -> None:
    assert parse_size(word) == meant


@given(st.integers(0, 1 << 50))
def test_formatted_size_round_trips(number: int) -> None:
    shown = format_size(number)
    assert format_size(parse_size(shown)) == shown


@pytest.mark.parametrize("word", ["", "-1", "ten", "10x", "1e3", "99999999999T", "\u0661k"])
def test_invalid_size_is_rejected(word: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        parse_size(word)


@pytest.mark.parametrize(
    ("words", "name", "meant"),
    [
        ([], None, (".", "")),
        (["cat"], None, (".", "cat")),
        (["*.jpg"], None, (".", "*.jpg")),
        (["/photos"], None, ("/photos", "")),
        (["photos/"], None, ("photos/", "")),
        (["."], None, (".", "")),
        (["shared:bob@example.org/x"], None, ("shared:bob@example.org/x", "")),
        (["photos", "cat"], None, ("photos", "cat")),
        (["photos"], "cat", ("photos", "cat")),
        ([], "cat", (".", "cat")),
        ([".profile"], None, (".", ".profile")),
    ],
)
def test_find_splits_arguments_into_folder_and_pattern(
    words: list[str], name: str | None, meant: tuple[str, str]
) -> None:
    assert split_arguments(words, name) == meant


@pytest.mark.parametrize(("words", "name"), [(["a", "b", "c"], None), (["a", "b"], "c")])
def test_find_rejects_extra_arguments(words: list[str], name: str | None) -> None:
    with pytest.raises(UsageWrong):
        split_arguments(words, name)


def test_find_builds_search_request_from_options() -> None:
    request = build_request("cat", "image", 10, "2d", NOON)
    assert (request.name, request.mime_type, request.larger_than) == ("cat", "image/", 10)
    assert request.newer_than == "2026-11-21T12:00:00Z"
    assert build_request("", "folder", 0, None, NOON).kind == "folder"
    assert build_request("", "application/x-tar", 0, None, NOON).mime_type == "application/x-tar"
    with pytest.raises(UsageWrong):
        build_request("", "photo", 0, None, NOON)


sizes = st.integers(0, 1 << 40)


@given(st.lists(sizes, min_size=1, max_size=6))
def test_storage_bar_has_fixed_width_and_shows_every_nonempty_segment(amounts: list[int]) -> None:
    signs = "abcdef"
    drawn = storage_bar.draw_bar(
        [storage_bar.BarSegment("", amount, signs[index], "") for index, amount in enumerate(amounts)]
    )
    assert len(drawn) == storage_bar.BAR_WIDTH
    shown = "".join(dict.fromkeys(drawn))
    assert shown == (
        "".join(sign for sign, amount in zip(signs, amounts, strict=False) if amount) or signs[len(amounts) - 1]
    )


@given(st.text(st.characters(exclude_categories=["Cc", "Cs"]) | st.sampled_from("\n\t")), st.integers(1, 5))
def test_text_check_accepts_text_split_at_any_byte(text: str, length: int) -> None:
    data = text.encode()
    pieces = [data[start : start + length] for start in range(0, len(data), length)]
    assert b"".join(ensure_plain_text(iter(pieces), "x")) == data


@pytest.mark.parametrize("data", [b"a\x1b[2Jb", b"\xff\xfe", b"a\0b", "\u009b2J".encode()])
def test_text_check_rejects_control_codes_and_binary_data(data: bytes) -> None:
    passed: list[bytes] = []
    with pytest.raises(UsageWrong, match="isn't plain text"):
        passed += ensure_plain_text(iter([b"fine\n", data]), "x")


def test_table_keeps_column_widths_across_pages(capsys: pytest.CaptureFixture[str]) -> None:
    table = StreamTable(["Size", "Name"], right=["Size"])
    table.add([])
    table.add([["1 B", "a"], ["100 KB", "日本"]])
    table.add([["22 B", "c"]])
    assert capsys.readouterr().out == "  Size  Name\n   1 B  a\n100 KB  日本\n  22 B  c\n"
