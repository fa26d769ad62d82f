"""Replay the sample session from docs/using/shell.md in the real program, and compare the output."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING

from support.clients.shell_user import ShellUser
from support.clients.terminal_screen import TerminalScreen
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

PAGE = (Path(__file__).parents[2] / "docs" / "using" / "shell.md").read_text(encoding="utf-8")
FILES = {"beach.jpg": b"\0" * 2_411_724, "boat.jpg": b"\1" * 1_800_000, "plan.txt": b"Monday: the beach.\n"}
NEWER_PLAN = b"Monday: the mountain.\n"
INPUT_LINE = re.compile(r"(?P<prompt>(?:not signed in|\S+@\S+ /\S*)>|Code:) (?P<line>.+)")
# Output that varies between runs, longest pattern first.
VARIABLE_PARTS = re.compile(r"…|\b[0-9a-f]{32}\b|\b[0-9a-f]{8}\b|20[0-8]\d-\d\d-\d\d(?: \d\d:\d\d)?|127\.0\.0\.1:\d+")

# Transfers that take a second or more also show their speed.
SIZE_SUFFIX, SPEED_SUFFIX = r"B\)", r"B(?:, \d.*/s)?\)"


def read_sample_session() -> list[str]:
    text = PAGE[PAGE.index("## A session") :]
    lines = [line[4:] for line in re.search(r"(?:\n(?: {4}.*)?)+", text)[0].strip("\n").splitlines()]  # type: ignore[index]
    return lines[1:]  # the first line starts the shell


def iter_steps(lines: list[str]) -> Iterator[tuple[list[str], str, str]]:
    """Yield the output expected before each prompt, the prompt, and the line to type there."""
    output: list[str] = []
    for line in lines:
        typed = INPUT_LINE.fullmatch(line)
        if typed:
            yield output, typed["prompt"], typed["line"]
            output = []
        else:
            output.append(line)


def pattern(line: str) -> str:
    fixed = [re.escape(part).replace(SIZE_SUFFIX, SPEED_SUFFIX) for part in VARIABLE_PARTS.split(line)]
    return ".+".join(fixed)


def test_shell_output_matches_sample_session_in_manual(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path
) -> None:
    alice = ShellUser(make_cluster(nodes=2, **IDLE), tmp_path)
    for name, data in FILES.items():
        alice.write(f"holidays/{name}", data)
    alice.write("plan.txt", NEWER_PLAN)
    terminal = alice.terminal()
    screen = TerminalScreen(terminal)
    typed = ""
    for output, prompt, line in iter_steps(read_sample_session()):
        expected = [*map(pattern, output), re.escape(prompt)]
        if typed:
            expected = [f".*{re.escape(typed)}", *expected]

        screen.wait_for_last_lines(expected)
        typed = alice.codes()[-1] if prompt == "Code:" else line
        terminal.send(f"{typed}\r")
    assert terminal.wait_for_exit() == 0
