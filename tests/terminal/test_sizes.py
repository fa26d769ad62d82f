"""Test parsing sizes typed by users."""

from __future__ import annotations

import argparse

import pytest

from cloudgrpc.admin.commands.accounts import quota_change
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.sizes import size

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("word", ["1,5 MB", "1,5\u00a0Mo", "1.500 Mio", "1\u202f536 ko", "1,572,864 bytes", "1.536,0k"])
def test_english_and_french_spellings_are_one_size(word: str) -> None:
    assert size(word) == 1536 << 10


def test_a_script_must_say_which_of_two_sizes_it_means() -> None:
    with pytest.raises(argparse.ArgumentTypeError, match=r"'1\.5MB' or '1500MB'"):
        size("1,500 MB")


@pytest.mark.parametrize("word", ["1,5", "1 000", "1,2,3 GB", "1 5 GB", ", GB", "9" * 400 + "GB"])
def test_a_quota_needs_a_number_and_a_unit(word: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        quota_change(word)


def test_the_unit_of_an_option_needs_no_quotes() -> None:
    parser = Parser("find", "", "")
    parser.add_argument("names", nargs="*")
    parser.add_argument("--larger", type=size)
    assert vars(parser.parse_args(["--larger", "10", "Mo", "Go"])) == {"larger": 10 << 20, "names": ["Go"]}
