"""`cloudgrpc completion SHELL`: print the completion script for a shell.

The script embeds all subcommands and options, because starting the program on every Tab press would take half a second.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING

from cloudgrpc.about.command_tree import build_tree

if TYPE_CHECKING:
    import argparse

SCRIPTS = {
    "bash": "cloudgrpc.about.completion.bash",
    "zsh": "cloudgrpc.about.completion.zsh",
    "fish": "cloudgrpc.about.completion.fish",
}


def run(_load: object, args: argparse.Namespace) -> None:
    print(importlib.import_module(SCRIPTS[args.shell]).script(build_tree(args.parser, args.further)), end="")
