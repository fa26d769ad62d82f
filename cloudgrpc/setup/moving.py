"""`cloudgrpc move`: stop this server's drive, and say how a new server takes it over.

The gateway does the work, in `actions/database/moving.py`. This command adds what needs root: a fresh recovery kit.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import drive, gateways, machine, settings_file
from cloudgrpc.terminal import terminal

if TYPE_CHECKING:
    import argparse

STEPS = """The drive is read-only, and its last backup is on the nodes. Next:
  1. Copy the kit to the new server:  {kit}
  2. At your registrar, point to the new server:  {names}
  3. Run there:  cloudgrpc setup --recover {kit.name} --moved {backup}
  4. When the drive is open there, {last}
To call the move off:  cloudgrpc move --cancel"""
UNINSTALL = "run here:  cloudgrpc uninstall"
DRAIN = "drain the nodes of this server. It has files until then, so KEEP it:  cloudgrpc admin node drain ID"


def run(_load: object, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    machine.check()
    if not gateways.has_run():
        raise SetupFailed(
            reason="no drive was set up on this machine; a gateway set up by hand has: cloudgrpc admin move"
        )
    if args.cancel:
        _cancel(args)
    else:
        _begin(args)


def _begin(args: argparse.Namespace) -> None:
    if not (args.yes or terminal.confirm_change("Make the drive read-only until a new server takes over?")):
        return
    drive.write_kit()
    names = drive.host_names(settings_file.installed())
    # A server that has nodes of its own still holds chunks after the move.
    last_step = DRAIN if machine.nodes() else UNINSTALL
    moved = json.loads(machine.own("admin", "move", "--yes", "--json"))
    print(STEPS.format(kit=drive.KIT, names=names, backup=moved["backup"], last=last_step))


def _cancel(args: argparse.Namespace) -> None:
    if not (args.yes or terminal.confirm_change("Accept changes here again?")):
        return
    force = ["--force"] if args.force else []
    print(machine.own("admin", "move", "--cancel", "--yes", *force), end="")
