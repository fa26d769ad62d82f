"""Command-line flags that several subcommands share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

# Flags that are also accepted after a nested subcommand, as in `cloudgrpc shell ls --tls`. Those in `VALUED` take a
# value, and those in `ALONE` don't. Nested subcommands must not define options with these names.
VALUED = {"--config", "--data-dir", "--log-level", "--gateway", "--ca", "--key-file"}
ALONE = {"--tls"}


def add_trust_flags(role: argparse.ArgumentParser) -> None:
    """Add --ca and --tls, which choose the certificate authorities that the client trusts."""
    group = role.add_mutually_exclusive_group()
    group.add_argument(
        "--ca",
        metavar="FILE",
        help="use TLS and trust the certificate authority in FILE, provided by the admin (saved for next time)",
    )
    group.add_argument(
        "--tls",
        action="store_true",
        help="use TLS and trust this system's certificate authorities (saved for next time)",
    )


def add_yes(parser: argparse.ArgumentParser) -> None:
    """Add --yes to a command that has a single confirmation prompt."""
    parser.add_argument(
        "--yes", action="store_true", help="skip the confirmation prompt; required when not running in a terminal"
    )


def add_ask_nothing(parser: argparse.ArgumentParser) -> None:
    """Add --yes to a command that modifies this machine and may show several prompts."""
    parser.add_argument("--yes", action="store_true", help=tr("skip all prompts"))


def flags_among(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Split the arguments after a subcommand into its own flags and everything else."""
    flags: list[str] = []
    others: list[str] = []
    remaining = list(words)
    while remaining:
        arg = remaining.pop(0)
        name, is_joined, _ = arg.partition("=")
        if arg in ALONE or (name in VALUED and is_joined):
            flags.append(arg)
        elif arg in VALUED and remaining and not remaining[0].startswith("-"):
            flags += [arg, remaining.pop(0)]
        else:
            others.append(arg)
    return flags, others
