"""Test `cloudgrpc admin` subcommands: argument parsing, confirmation and the exit code of `check`."""

from __future__ import annotations

import argparse

import pytest

from cloudgrpc.client.admin import role
from cloudgrpc.client.admin.commands import common, database
from cloudgrpc.client.admin.commands.accounts import parse_quota_change
from cloudgrpc.errors import Exit, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

MB, GB = 1 << 20, 1 << 30


@pytest.mark.parametrize(
    ("word", "before", "after"),
    [
        ("500MB", GB, 500 * MB),
        ("2GB", 0, 2 * GB),
        ("1.5 GB", 0, GB * 3 // 2),
        ("2g", 0, 2 * GB),
        ("0", GB, 0),
        ("+500MB", GB, GB + 500 * MB),
        ("+ 1 GB", GB, 2 * GB),
        ("-1GB", 3 * GB, 2 * GB),
        ("-1GB", 500 * MB, 0),
    ],
)
def test_quota_argument_is_absolute_or_relative_size(word: str, before: int, after: int) -> None:
    assert parse_quota_change(word).after(before) == after


@pytest.mark.parametrize("word", ["500", "1.5", "+3", "-2", "much", "", "+", "2GB more", "--2GB", "9999999PB"])
def test_ambiguous_quota_is_rejected(word: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        parse_quota_change(word)


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["alice@example.org", "-1GB"], -GB),
        (["--yes", "alice@example.org", "-1.5", "GB"], -GB * 3 // 2),
        (["alice@example.org", "-200MB", "--yes"], -200 * MB),
        (["alice@example.org", "+", "1", "GB"], GB),
        (["alice@example.org", "2", "GB"], 2 * GB),
    ],
    ids=str,
)
def test_quota_accepts_a_negative_size_and_a_size_in_two_words(words: list[str], told: int) -> None:
    args = role.parse_subcommand(["quota", *words])
    assert (args.who, args.quota_change.size, args.yes) == ("alice@example.org", told, "--yes" in words)


@pytest.mark.parametrize(
    "words",
    [
        "quota",
        "quota alice@example.org",
        "quota alice@example.org 500",
        "quota alice@example.org 5x",
        "user",
        "user disable",
        "user delete alice@example.org",
        "node",
        "node drain",
        "node drain node1 node2",
        "node undrain node1 --wait",
        "node drain node1 --lost",
        "scrub node1 node2",
        "backup",
        "check node1",
        "restore a b",
        "key add bob",
        "key add bob --role own",
        "key add --role view",
    ],
)
def test_subcommand_with_invalid_arguments_is_rejected(words: str) -> None:
    with pytest.raises(UsageWrong):
        role.parse_subcommand(words.split())


def test_confirmation_without_terminal_requires_yes_flag() -> None:
    with pytest.raises(UsageWrong, match="--yes"):
        common.confirm_unless_yes(argparse.Namespace(yes=False), [], "Do it?")
    assert common.confirm_unless_yes(argparse.Namespace(yes=True), [], "Do it?")


@pytest.mark.parametrize(
    ("summary", "code"),
    [
        (pb.CheckSummary(files=3, chunks=4, copies=8, nodes=2), Exit.OK),
        (pb.CheckSummary(unknown=5), Exit.OK),
        (pb.CheckSummary(missing=1), Exit.MISSING),
        (pb.CheckSummary(missing=1, nodes_unreachable=1), Exit.FAILED),
        (pb.CheckSummary(missing=1, wrong=1), Exit.FAILED),
        (pb.CheckSummary(lost=1, missing=1, wrong=1, nodes_unreachable=1), Exit.LOST),
    ],
)
def test_check_exit_code_reflects_worst_finding(summary: pb.CheckSummary, code: int) -> None:
    assert database.check_exit_code(summary) == code
