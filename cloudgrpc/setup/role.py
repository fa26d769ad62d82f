"""The entry point for `setup`, `upgrade` and `uninstall`."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from cloudgrpc.deployment import format_command
from cloudgrpc.errors import LocalFile, UsageWrong
from cloudgrpc.setup import handover, machine, node, server_setup, takeover, uninstall, upgrade
from cloudgrpc.terminal import language, terminal
from cloudgrpc.terminal.language import tr
from cloudgrpc.text.reasons import describe_os_error

if TYPE_CHECKING:
    import argparse

COMMON_FLAGS = frozenset(
    {"role", "module", "parser", "further", "invocation", "part", "yes", "dry_run", "set", "language"}
)
NODE_FLAGS = frozenset({"join", "folder", "capacity", "upgrades"})


def run(_load: object, args: argparse.Namespace) -> int | None:
    """Check the flags and the machine, then run the command in `args.role` and return its exit code, if any.

    `args.part` is "node" for `setup node`. Node flags are rejected when setting up a server, and vice versa. Without a
    terminal, --yes or --dry-run is required.
    """
    for flag, value in vars(args).items() if args.role == "setup" else ():
        if value is not None and flag not in COMMON_FLAGS and (flag in NODE_FLAGS) != bool(args.part):
            command = "setup node" if flag in NODE_FLAGS else "setup"
            option = "--" + flag.replace("_", "-")
            raise UsageWrong(
                reason=tr("{option} can only be used with: {command}", option=option, command=format_command(command))
            )
    if not args.dry_run:
        terminal.check_can_ask(args)
    machine.check()
    # An upgrade or uninstall may delete the release that's running it.
    language.preload()
    # The service user must be able to run what root installs.
    os.umask(0o022)
    try:
        return {"setup": _set_up, "upgrade": upgrade.run, "uninstall": uninstall.run}[args.role](args)
    except OSError as error:
        raise LocalFile(path=error.filename or args.role, reason=describe_os_error(error)) from error


def _set_up(args: argparse.Namespace) -> None:
    takeover.check()
    if handover.upgrade_before_setup(args):
        (node if args.part else server_setup).set_up(args)
