"""Replay the sample session from docs/using/shell.md in the real program, and compare the output."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING

from support.clients.shell_user import Person
from support.clients.terminal_screen import Screen
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.cluster import Cluster

PAGE = (Path(__file__).parents[2] / "docs" / "using" / "shell.md").read_text(encoding="utf-8")
FILES = {"beach.jpg": b"\0" * 2_411_724, "boat.jpg": b"\1" * 1_800_000, "plan.txt": b"Monday: the beach.\n"}
NEWER_PLAN = b"Monday: the mountain.\n"
TYPED = re.compile(r"(?P<prompt>(?:not signed in|\S+@\S+ /\S*)>|Code:) (?P<line>.+)")
# Output that varies between runs, longest pattern first.
CHANGING = re.compile(r"…|\b[0-9a-f]{32}\b|\b[0-9a-f]{8}\b|20[0-8]\d-\d\d-\d\d(?: \d\d:\d\d)?|127\.0\.0\.1:\d+")

# Transfers that take a second or more also show their speed.
SIZE_ENDS, PACE = r"B\)", r"B(?:, \d.*/s)?\)"


def shown_session() -> list[str]:
    text = PAGE[PAGE.index("## A session") :]
    lines = [line[4:] for line in re.search(r"(?:\n(?: {4}.*)?)+", text)[0].strip("\n").splitlines()]  # type: ignore[index]
    return lines[1:]  # the first line starts the shell


def steps(lines: list[str]) -> Iterator[tuple[list[str], str, str]]:
    """Yield the output expected before each prompt, the prompt, and the line to type there."""
    seen: list[str] = []
    for line in lines:
        typed = TYPED.fullmatch(line)
        if typed:
            yield seen, typed["prompt"], typed["line"]
            seen = []
        else:
            seen.append(line)


def pattern(line: str) -> str:
    fixed = [re.escape(part).replace(SIZE_ENDS, PACE) for part in CHANGING.split(line)]
    return ".+".join(fixed)


def test_a_person_sees_what_the_manual_shows(make_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    alice = Person(make_cluster(nodes=2, **CALM), tmp_path)
    for name, data in FILES.items():
        alice.write(f"holidays/{name}", data)
    alice.write("plan.txt", NEWER_PLAN)
    terminal = alice.terminal()
    screen = Screen(terminal)
    typed = ""
    for seen, prompt, line in steps(shown_session()):
        wanted = [*map(pattern, seen), re.escape(prompt)]
        if typed:
            wanted = [f".*{re.escape(typed)}", *wanted]

        screen.wait_for_end(wanted)
        typed = alice.codes()[-1] if prompt == "Code:" else line
        terminal.send(f"{typed}\r")
    assert terminal.left() == 0
