"""Test tab completion in real shells: type part of a command, press Tab and check the result."""

from __future__ import annotations

import re
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli
from cloudgrpc.cli.about.command_tree import CommandNode, build_tree
from support.clients.shell_user import ShellTerminal
from support.processes.installed_programs import installed
from support.releases.executable import CLAIM_TTY_SCRIPT

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

SHELLS = ("bash", "zsh", "fish")
# A shell function that stands in for the program. It prints each argument of the completed command in angle brackets.
PRINT_ARGS_STUB = "cloudgrpc() { printf '<%s>' \"$@\"; echo ' shown'; }\n"
PROMPT = "ready> "
# The value assigned to PS1. The quotes make it differ from `PROMPT`, so the echoed command isn't mistaken for a prompt.
QUOTED_PROMPT = "re''ady> "
INTERACTIVE_FLAGS = {
    "bash": ["--norc", "--noprofile", "-i"],
    "zsh": ["-f", "-i"],
}
COMPLETIONS = {
    "demo": "demo-cluster",
    "gateway --log-level w": "warning",
    "node --join ticket": "ticket.code",
    "--versi": "--version",
    "admin pay": "payment",
    "admin payment rec": "reconcile",
    "admin --gateway drive.example.org:50051 migrate": "migrate-database",
    "admin reset-database --y": "--yes",
    "certs --config ticket.code ca sh": "show",
    "secrets add m": "master",
    "shell up": "upload",
    "shell upload tick": "ticket.code",
    "shell upload folder tick": "ticket.code",
    "shell sync tick": "ticket.code",
    "shell help unsh": "unshare",
    "pay sandb": "sandbox",
    "pay buy --provider o": "orange",
    "shell pay his": "history",
    "completion f": "fish",
    "gateway --data-dir fold": "folder",
    "serve --recover --dis": "--disk",
}
# Inputs with no completions, because only a gateway knows the values or the option isn't meant for users.
NO_COMPLETIONS = ["node ", "shell ls ti", "gateway --exit-with-p", "gateway --port fo"]


@pytest.fixture(scope="module")
def command_tree() -> CommandNode:
    args = cli.parse_arguments(["completion", "bash"])
    return build_tree(args.parser, args.further)


@pytest.fixture
def folder(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Path:
    """Create a folder with two entries to complete, and write the completion scripts next to it."""
    here = tmp_path / "here"
    (here / "folder").mkdir(parents=True)
    (here / "ticket.code").touch()
    for shell in SHELLS:
        assert cli.run(["completion", shell]) == 0
        (tmp_path / f"script.{shell}").write_text(capsys.readouterr().out, encoding="utf-8")
    return here


@pytest.fixture(params=INTERACTIVE_FLAGS)
def terminal(request: pytest.FixtureRequest, folder: Path) -> Iterator[ShellTerminal]:
    """Start a shell and load its completion script."""
    shell = request.param
    path = installed(shell)
    environment = {"PATH": "/usr/bin:/bin", "TERM": "dumb", "HOME": str(folder), "LANG": "C.UTF-8"}
    child = ShellTerminal(
        [sys.executable, "-c", CLAIM_TTY_SCRIPT, path, *INTERACTIVE_FLAGS[shell]], folder, environment
    )
    prepare = ["bind 'set enable-bracketed-paste off'"] if shell == "bash" else ["autoload -U compinit; compinit -u -D"]
    source = f"source {folder.parent}/script.{shell}"
    child.send("\n".join([*prepare, source, PRINT_ARGS_STUB, f"PS1='{QUOTED_PROMPT}'", ""]))
    yield child
    child._process.kill()
    child.wait_for_exit()


def type_and_enter(terminal: ShellTerminal, keys: str) -> str:
    """Run `cloudgrpc` followed by `keys`, and return the arguments the shell passed, each in angle brackets."""
    terminal.expect_exact(PROMPT)
    terminal.send(f"cloudgrpc {keys}\n")
    terminal.expect(r"(<[^\r\n]*>) shown")
    assert terminal.match is not None
    return str(terminal.match.group(1))


def test_tab_completes_typed_command(terminal: ShellTerminal) -> None:
    assert type_and_enter(terminal, "dem\t--sel\t") == "<demo-cluster><--self-test>"
    assert type_and_enter(terminal, "admin user dis\tbob --y\t") == "<admin><user><disable><bob><--yes>"
    for typed, expected in COMPLETIONS.items():
        # bash keeps the trailing slash after a folder name, but zsh removes it.
        assert type_and_enter(terminal, f"{typed}\t").replace("/>", ">").endswith(f"{expected}>"), typed
    for typed in NO_COMPLETIONS:
        assert type_and_enter(terminal, f"{typed}\t") == "".join(f"<{word}>" for word in typed.split()), typed


def test_script_has_no_colour_codes(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHON_COLORS", "1")
    assert cli.run(["completion", "zsh"]) == 0
    assert "\x1b" not in capsys.readouterr().out


def fish_completions(folder: Path, typed: str) -> list[str]:
    script = f"source {folder.parent}/script.fish; complete -C 'cloudgrpc {typed}'"
    result = subprocess.run(
        [installed("fish"), "-N", "-c", script], cwd=folder, capture_output=True, text=True, check=False
    )
    assert result.stderr == ""
    return [item.partition("\t")[0] for item in result.stdout.splitlines()]


def test_fish_offers_expected_completions(folder: Path) -> None:
    for typed, expected in COMPLETIONS.items():
        assert expected in [item.rstrip("/") for item in fish_completions(folder, typed)], typed
    for typed in NO_COMPLETIONS:
        assert [item for item in fish_completions(folder, typed) if not item.startswith("-h")] == [], typed


@pytest.mark.parametrize("shell", SHELLS)
def test_script_includes_all_commands_and_options_except_hidden_ones(command_tree, folder, shell):
    script = (folder.parent / f"script.{shell}").read_text(encoding="utf-8")
    for word in command_tree.walk():
        assert all(re.search(rf"(?<![\w-]){re.escape(item.name)}(?![\w-])", script) for item in word.words), word.path
        names = [name for option in word.options for name in option.names]
        assert [name for name in names if name.lstrip("-") not in script] == [], word.path
    assert "exit-with-parent" not in script
    assert {"gateway", "doctor", "completion", "man"} <= {word.name for word in command_tree.words}
    assert ("admin", "migrate-database") in {word.path for word in command_tree.walk()}
