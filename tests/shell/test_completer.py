"""Test Tab completion without a server connection: commands, subcommands, options, choices and local paths."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING, NoReturn

import pytest

from cloudgrpc.client.shell.prompt.completer import MAX_COMPLETIONS, TOO_MANY, Completer
from cloudgrpc.client.terminal.completion_hints import (
    COMMAND,
    LOCAL,
    LOCAL_FOLDER,
    LOCAL_TO_REMOTE,
    REMOTE,
    SIDE,
    suggest,
)
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.errors import SessionEnded

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

pytestmark = pytest.mark.quick


def _noop(_: argparse.Namespace) -> None:
    pass


def _no_session() -> NoReturn:
    raise SessionEnded


def _build_commands() -> list[Command]:
    put = CommandParser("put", "Put.", "put x")
    LOCAL.apply_to(put.add_argument("paths", metavar="PATH", nargs="+"))
    LOCAL_FOLDER.apply_to(put.add_argument("--from", metavar="FOLDER"))
    suggest(put.add_argument("--type"), ["image", "video"])
    put.add_argument("--how", choices=["fast", "slow"])
    put.add_argument("-r", "--recursive", action="store_true", help="with all below")
    bin_ = CommandParser("bin", "Bin.", "bin")
    actions = SubcommandSet(bin_, _noop)
    actions.add("empty", _noop, "Empty it.", "bin empty").add_argument("--yes", action="store_true")
    actions.add("show", _noop, "Show it.", "bin show")
    look = CommandParser("look", "Look.", "look")
    REMOTE.apply_to(look.add_argument("path", nargs="?"))
    send = CommandParser("send", "Send.", "send")
    LOCAL_TO_REMOTE.apply_to(send.add_argument("paths", nargs="+"))
    match = CommandParser("match", "Match.", "match")
    SIDE.apply_to(match.add_argument("source"))
    help_ = CommandParser("help", "Help.", "help")
    COMMAND.apply_to(help_.add_argument("command", nargs="?"))
    return [
        Command("Put things.", put, _noop),
        Command("The bin.", bin_, run_action),
        Command("Look.", look, _noop),
        Command("Help.", help_, _noop),
        Command("Send.", send, _noop),
        Command("Match.", match, _noop),
    ]


@pytest.fixture
def completer() -> Completer:
    return Completer({command.name: command for command in _build_commands()}, _no_session)


@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("", ["bin", "help", "look", "match", "put", "send"]),
        ("p", ["put"]),
        ("x", []),
        ("unknown ", []),
        ("help lo", ["look"]),
        ("bin ", ["empty", "show"]),
        ("bin e", ["empty"]),
        ("bin empty --y", ["--yes"]),
        ("bin empty ", ["--yes", "-h, --help"]),
        ("put ~", ["~/"]),
        ("put --", ["--from", "--type", "--how", "-r, --recursive", "-h, --help"]),
        ("put -r --r", []),
        ("put --type ", ["image", "video"]),
        ("put --type v", ["video"]),
        ("put --type=v", ["video"]),
        ("put --how f", ["fast"]),
        ("put a b --how s", ["slow"]),
        ("put -- --", []),
        ("look ", []),
        ("look /", []),
    ],
)
def test_tab_offers_valid_candidates(completer: Completer, line: str, offered: list[str]) -> None:
    assert [candidate.name for candidate in completer.complete(line)] == offered


def test_candidates_include_description(completer: Completer) -> None:
    assert [(item.rest, item.meaning) for item in completer.complete("pu")] == [("t ", "Put things.")]
    assert [(item.rest, item.meaning) for item in completer.complete("put --rec")] == [("ursive ", "with all below")]


@pytest.mark.parametrize(
    "name", ["plain.txt", "two words.txt", "it's.txt", 'a"b.txt', "back\\slash.txt", "#1 * [x].txt"]
)
@pytest.mark.parametrize("quote", ["", "'", '"'])
def test_local_path_completion_handles_special_characters_and_quotes(
    completer: Completer, tmp_path: Path, name: str, quote: str
) -> None:
    (tmp_path / name).touch()
    line = f"put {quote}{tmp_path}/"
    (only,) = completer.complete(line)
    assert shlex.split(line + only.rest) == ["put", str(tmp_path / name)]
    assert only.rest.endswith(f"{quote} ")


def test_local_folder_completes_with_slash_and_hidden_files_need_leading_dot(
    completer: Completer, tmp_path: Path
) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "letter.txt").touch()
    (tmp_path / ".hidden").touch()
    assert [item.name for item in completer.complete(f"put {tmp_path}/")] == ["docs/", "letter.txt"]
    assert [item.rest for item in completer.complete(f"put {tmp_path}/do")] == ["cs/"]
    assert [item.name for item in completer.complete(f"put {tmp_path}/.")] == [".hidden"]
    assert [item.name for item in completer.complete(f"put --from {tmp_path}/")] == ["docs/"]
    assert completer.complete(f"put {tmp_path}/docs/nowhere/x") == []


def test_argument_can_complete_to_local_or_remote_path(completer: Completer, tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "letter.txt").touch()
    # No one is signed in, so only local paths can be completed.
    assert [item.name for item in completer.complete(f"send {tmp_path}/")] == ["docs/", "letter.txt"]
    assert [item.meaning for item in completer.complete(f"send x {tmp_path}/l")] == ["on this computer"]
    assert [item.name for item in completer.complete("match dr")] == ["drive:"]
    assert [item.name for item in completer.complete(f"match {tmp_path}/")] == ["docs/"]
    assert completer.complete("match drive:/") == []


def test_too_many_candidates_are_truncated_without_misleading_common_prefix(
    completer: Completer, tmp_path: Path
) -> None:
    for number in range(MAX_COMPLETIONS + 1):
        (tmp_path / f"file{number:04}").touch()
    offered = completer.complete(f"put {tmp_path}/")
    assert len(offered) == MAX_COMPLETIONS + 1
    assert offered[-1] == TOO_MANY
    assert offered[-1].rest == ""
