"""Show a one-screen overview, with commands grouped by job, instead of argparse's full --help.

The parser keeps all its options, so completion, the man page and the command reference still find them.
"""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping


class OverviewHelp(argparse.Action):
    """A --help option that prints what `render` returns for the arguments before it."""

    def __init__(self, option_strings: list[str], dest: str, render: Callable[[argparse.Namespace], str]) -> None:
        super().__init__(
            option_strings, dest, nargs=0, default=argparse.SUPPRESS, help="show this help message and exit"
        )
        self._render = render

    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, *_: Any, **__: Any) -> None:
        print(self._render(namespace), end="")
        parser.exit()


def format_groups(groups: Mapping[str, Mapping[str, str]]) -> str:
    """Format each heading with its commands and their summaries, in two columns."""
    width = max(len(name) for commands in groups.values() for name in commands)
    blocks = []
    for heading, commands in groups.items():
        rows = [f"  {name:<{width}}  {summary}" for name, summary in commands.items()]
        blocks.append("\n".join([f"{heading}:", *rows]))
    return "\n\n".join(blocks)
