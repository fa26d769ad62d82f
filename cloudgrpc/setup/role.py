"""Start the set-up of a drive or of a node."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from cloudgrpc.errors import LocalFile, UsageWrong
from cloudgrpc.setup import drive, machine, node
from cloudgrpc.terminal import terminal

if TYPE_CHECKING:
    import argparse

OF_BOTH = frozenset({"role", "module", "parser", "further", "part", "yes", "dry_run", "set"})
OF_NODES = frozenset({"join", "folder", "capacity"})


def run(_load: object, args: argparse.Namespace) -> None:
    for flag, value in vars(args).items():
        if value is not None and flag not in OF_BOTH and (flag in OF_NODES) != bool(args.part):
            command = "setup node" if flag in OF_NODES else "setup"
            raise UsageWrong(reason=f"--{flag.replace('_', '-')} belongs to: cloudgrpc {command}")
    if not args.dry_run:
        terminal.check_can_ask(args)
    machine.check()
    os.umask(0o022)  # the services' user must be able to run what root installs
    try:
        (node if args.part else drive).set_up(args)
    except OSError as error:
        raise LocalFile(path=error.filename or "setup", reason=error.strerror or error) from error
