"""Test parsing sizes typed by users."""

from __future__ import annotations

import argparse

import pytest

from cloudgrpc.client.admin.commands.accounts import parse_quota_change
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.sizes import parse_size

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("word", ["1,5 MB", "1,5\u00a0Mo", "1.500 Mio", "1\u202f536 ko", "1,572,864 bytes", "1.536,0k"])
def test_size_accepts_english_and_french_formats(word: str) -> None:
    assert parse_size(word) == 1536 << 10


def test_ambiguous_size_is_rejected_in_scripts() -> None:
    with pytest.raises(argparse.ArgumentTypeError, match=r"'1\.5MB' or '1500MB'"):
        parse_size("1,500 MB")


@pytest.mark.parametrize("word", ["1,5", "1 000", "1,2,3 GB", "1 5 GB", ", GB", "9" * 400 + "GB"])
def test_quota_requires_valid_number_and_unit(word: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        parse_quota_change(word)


def test_size_option_accepts_unit_as_separate_argument() -> None:
    parser = CommandParser("find", "", "")
    parser.add_argument("names", nargs="*")
    parser.add_argument("--larger", type=parse_size)
    assert vars(parser.parse_args(["--larger", "10", "Mo", "Go"])) == {"larger": 10 << 20, "names": ["Go"]}
