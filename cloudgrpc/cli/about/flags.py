"""Command-line options for the subcommands in `about`, and for `config`.

This module is imported on every start, so keep its own imports to a minimum.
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
        help="list all settings with descriptions and defaults",
        description=(
            "Print a sample config.toml that describes every setting and shows its default. All settings are commented "
            "out."
        ),
        epilog="""example (run in the gateway's or node's folder):
  cloudgrpc config > config.toml
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )


def _add_version(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    version = roles.add_parser(
        "version",
        parents=[common],
        help="show the version and bundled software",
        description=(
            "Show the CloudGrpc version, its bundled software, the latest database schema it supports, and the "
            "database's current schema."
        ),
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
        epilog="""Install the script, and reinstall it after each update:
  bash   cloudgrpc completion bash > ~/.cloudgrpc.bash
         then add to ~/.bashrc: source ~/.cloudgrpc.bash
  zsh    cloudgrpc completion zsh > ~/.cloudgrpc.zsh
         then add to ~/.zshrc, after compinit: source ~/.cloudgrpc.zsh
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
        description=(
            "Show the manual page. If the output is piped or redirected to a file, print the roff source instead."
        ),
        epilog="""examples:
  cloudgrpc man
  cloudgrpc man > /usr/local/share/man/man1/cloudgrpc.1
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
