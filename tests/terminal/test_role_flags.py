"""Test that a role's options, such as --gateway, can also come after its subcommand."""

from __future__ import annotations

import pytest

from cloudgrpc import cli
from cloudgrpc.cli.about.command_tree import build_tree
from cloudgrpc.client.terminal.flags import ALONE, VALUED, flags_among

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("behind", "before"),
    [
        ("certs invite node1 --gateway h:1 --to f", "certs --gateway h:1 invite node1 --to f"),
        ("certs list --ca=ca.crt --all", "certs --ca=ca.crt list --all"),
        ("secrets backup --data-dir d FILE", "secrets --data-dir d backup FILE"),
        ("admin node drain node3 --wait --tls", "admin --tls node drain node3 --wait"),
        ("admin --gateway a:1 check --gateway b:2", "admin --gateway b:2 check"),
        ("shell ls --config c --log-level debug -l", "shell --config c --log-level debug ls -l"),
        ("pay tiers --gateway h:1", "pay --gateway h:1 tiers"),
    ],
)
def test_role_flags_mean_the_same_before_and_after_subcommand(behind: str, before: str) -> None:
    assert vars(cli.parse_arguments(behind.split())) == vars(cli.parse_arguments(before.split()))


@pytest.mark.parametrize("words", ["ls -- --tls", "-- ls --tls"])
def test_role_flags_after_double_dash_are_positional(words: str) -> None:
    args = cli.parse_arguments(["shell", *words.split()])
    assert (args.words[-1], args.tls) == ("--tls", False)


@pytest.mark.parametrize("words", ["list --gateway", "list --gateway --all", "list --tls=1"])
def test_malformed_role_flag_is_left_for_subcommand_to_reject(words: str) -> None:
    assert flags_among(words.split()) == ([], words.split())


@pytest.mark.lengthy
def test_role_flags_do_not_clash_with_subcommand_options() -> None:
    args = cli.parse_arguments(["man"])
    for role in build_tree(args.parser, args.further).words:
        for word in role.walk():
            if word.path[1:] and word.path not in args.further:
                names = {name for option in word.options for name in option.names}
                assert not names & (VALUED | ALONE), word.path


@pytest.mark.parametrize(
    ("words", "host"),
    [
        ("node4 localhost 9004 5", "localhost"),
        ("node4 9004 5", "127.0.0.1"),
        ("node4 9004 5 --host ::1", "::1"),
        ("node4 --host ::1 9004 5", "::1"),
        ("node4 9004 --host ::1 5", "::1"),
        ("--host ::1 -- node4 9004 5", "::1"),
    ],
)
def test_node_host_is_an_argument_or_a_flag(words: str, host: str) -> None:
    args = cli.parse_arguments(["node", *words.split()])
    assert (args.node_id, args.host, args.port, args.capacity_gb) == ("node4", host, 9004, 5)
