"""Test the shell's command table: every command can be looked up by name, and its help is correct."""

from __future__ import annotations

import argparse
import re
import shlex
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli
from cloudgrpc.client.session import Gateway, SessionStore
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.client.terminal.parser import Command

pytestmark = pytest.mark.quick

SCREEN_WIDTH = 80  # columns


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    with Gateway("127.0.0.1:1") as gateway:
        yield Shell(gateway, SessionStore(tmp_path))


def iter_parsers(command: Command) -> Iterator[argparse.ArgumentParser]:
    """Yield the parser of a command and those of its subcommands."""
    yield command.parser
    for action in command.parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            yield from action.choices.values()


def test_command_table_lists_every_command_by_name(shell: Shell) -> None:
    for part in shell._build_command_groups():
        assert [command.name for command in part.load()] == list(part.names)
    assert [command.name for group in shell.commands.groups().values() for command in group] == list(shell.commands)


@pytest.mark.parametrize(("typed", "meant"), [("tiers", "pay tiers"), ("buy", "pay buy"), ("trsh", "trash")])
def test_unknown_command_suggests_what_was_meant(
    shell: Shell, typed: str, meant: str, capsys: pytest.CaptureFixture[str]
) -> None:
    shell.run([typed])
    assert f"did you mean {meant}?" in capsys.readouterr().err
    with pytest.raises(SystemExit, match="2"):
        cli.parse_arguments([typed])
    assert f"did you mean: cloudgrpc {meant}" in capsys.readouterr().err


def test_commands_are_loaded_lazily(shell: Shell) -> None:
    assert shell.commands["ls"].name == "ls"
    assert "upload" not in shell.commands._loaded
    assert "no such command" not in shell.commands


def test_every_command_has_summary_and_help_that_fits_screen(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", str(SCREEN_WIDTH))
    for command in shell.commands.values():
        assert command.summary.endswith(".")
        for parser in iter_parsers(command):
            too_long = [line for line in parser.format_help().splitlines() if len(line) > SCREEN_WIDTH]
            assert not too_long, parser.prog


def test_help_lists_commands_in_two_columns_that_fit_the_screen(
    shell: Shell, capsys: pytest.CaptureFixture[str]
) -> None:
    shell._help(argparse.Namespace(command=None))
    rows = [line for line in capsys.readouterr().out.splitlines() if line.startswith("  ")]
    cells = [re.split(r" {2,}", row.strip(), maxsplit=1) for row in rows]
    assert sorted(cells) == sorted([name, command.summary] for name, command in shell.commands.items())
    assert len({row.index(summary) for row, (_, summary) in zip(rows, cells, strict=True)}) == 1
    assert not [row for row in rows if len(row) > SCREEN_WIDTH]


def test_subcommand_prog_matches_typed_command(shell: Shell) -> None:
    for name, command in shell.commands.items():
        command_parser, *actions = iter_parsers(command)
        assert command_parser.prog == name
        assert all(re.fullmatch(rf"{name} [a-z]+", parser.prog) for parser in actions)
    with pytest.raises(UsageWrong, match=r"^versions list: the following arguments are required: PATH\.$"):
        shell.commands["versions"].parser.parse_args([])


def test_every_help_example_parses(shell: Shell) -> None:
    for command in shell.commands.values():
        for parser in iter_parsers(command):
            assert parser.epilog
            title, *examples = parser.epilog.splitlines()
            assert title == "examples:"
            for example in examples:
                # Drop the explanation, which follows two spaces, and any pipe, which the system shell would handle.
                typed, _, _ = re.split(r" {2,}", example.strip())[0].partition(" | ")
                name, *args = shlex.split(typed)
                shell.commands[name].parser.parse_args(args)
