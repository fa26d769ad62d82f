"""The entry point for `setup`, `upgrade` and `uninstall`."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.terminal import terminal
from cloudgrpc.common import language
from cloudgrpc.common.language import tr
from cloudgrpc.errors import LocalFile, UsageWrong
from cloudgrpc.host.doctor.checks_setup import UNFINISHED_MARKERS
from cloudgrpc.host.setup import handover, machine, node, recovery_in_place, server_setup, takeover, uninstall, upgrade
from cloudgrpc.host.setup.flags import OWN_DISKS

if TYPE_CHECKING:
    import argparse

COMMON_FLAGS = frozenset(
    {"role", "module", "parser", "further", "invocation", "part", "yes", "dry_run", "set", "language"}
)
RECOVERY_FLAGS = COMMON_FLAGS | {"recover", "lost"}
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
    if args.recover and not args.moved and recovery_in_place.is_installed():
        _recover_installed_server(args)
    elif handover.upgrade_before_setup(args):
        (node if args.part else server_setup).set_up(args)


def _recover_installed_server(args: argparse.Namespace) -> None:
    """Recover without running the whole of `setup`, unless there are keys, disks or settings to install."""
    # An upgrade can't read a damaged data folder, so the repair comes first.
    was_repaired = recovery_in_place.repair(args)
    if (was_repaired and args.dry_run) or not handover.upgrade_before_setup(args):
        return
    has_new_settings = args.set or any(vars(args)[flag] is not None for flag in vars(args).keys() - RECOVERY_FLAGS)
    has_unused_kit = args.recover is not OWN_DISKS and not was_repaired
    if args.dry_run or has_new_settings or has_unused_kit or not recovery_in_place.has_keys_and_disks():
        server_setup.set_up(args)
        return
    recovery_in_place.recover(args, was_repaired=was_repaired)
    if UNFINISHED_MARKERS["setup"].exists():
        # The settings were restored, or an earlier run failed or was interrupted, so the proxy may not be set up yet.
        vars(args).update(recover=None, lost=None, yes=True)
        server_setup.set_up(args)
