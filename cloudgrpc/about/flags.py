"""Command-line options of the subcommands in `about`.

Every start of the program imports this module, so it must import little itself.
"""

from __future__ import annotations

import argparse


def add_about(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    _add_config(roles, common)
    _add_version(roles, common)
    _add_completion(roles, common)
    _add_man(roles, common)


def _add_config(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    roles.add_parser(
        "config",
        parents=[common],
        help="every setting, with its meaning and default",
        description="Print a config.toml that explains every setting and has its default. Nothing in it is active.",
        epilog="""example, in the folder of the gateway or the node:
  cloudgrpc config > config.toml
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )


def _add_version(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    version = roles.add_parser(
        "version",
        parents=[common],
        help="show the version and the bundled software",
        description="Show the version of CloudGrpc, the software it contains, the newest database schema it knows, and"
        " the schema that the database has.",
    )
    version.add_argument("--licences", action="store_true", help="print the licences of all bundled software")
    version.add_argument("--json", action="store_true", help="print as JSON")


def _add_completion(
    roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser
) -> None:
    completion = roles.add_parser(
        "completion",
        parents=[common],
        help="print a completion script for bash, zsh or fish",
        description="Print a script that lets your shell complete roles, commands and options.",
        epilog="""Install it once, and again after an update:
  bash   cloudgrpc completion bash > ~/.cloudgrpc.bash
         and in ~/.bashrc: source ~/.cloudgrpc.bash
  zsh    cloudgrpc completion zsh > ~/.cloudgrpc.zsh
         and in ~/.zshrc, after compinit: source ~/.cloudgrpc.zsh
  fish   cloudgrpc completion fish > ~/.config/fish/completions/cloudgrpc.fish
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    completion.add_argument("shell", metavar="SHELL", choices=["bash", "zsh", "fish"], help="bash, zsh or fish")


def _add_man(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    roles.add_parser(
        "man",
        parents=[common],
        help="show the manual page",
        description="Show the manual page. In a pipe or a file, print its roff source.",
        epilog="""examples:
  cloudgrpc man
  cloudgrpc man > /usr/local/share/man/man1/cloudgrpc.1
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
