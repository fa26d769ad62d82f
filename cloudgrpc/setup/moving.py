"""`cloudgrpc move`: stop this server's drive, and say how a new server takes it over."""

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
    question = (
        "Accept changes here again?" if args.cancel else "Make the drive read-only until a new server takes over?"
    )
    if not (args.yes or terminal.confirm_change(question)):
        return
    if args.cancel:
        print(machine.own("admin", "move", "--cancel", "--yes", *["--force"] * args.force), end="")
        return
    drive.write_kit()
    names = drive.host_names(settings_file.installed())
    last = DRAIN if machine.nodes() else UNINSTALL
    moved = json.loads(machine.own("admin", "move", "--yes", "--json"))
    print(STEPS.format(kit=drive.KIT, names=names, last=last, **moved))
