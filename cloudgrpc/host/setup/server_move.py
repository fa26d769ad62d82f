"""The `cloudgrpc move` command: make this server read-only and explain how to move it to a new machine.

The gateway does the actual work, in `gateway/actions/backups/server_move.py`. This command adds the part that needs
root: writing a fresh recovery kit.
"""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import gateways, local_nodes, machine, node, server_setup, settings_file
from cloudgrpc.host.setup.final_summary import KIT
from cloudgrpc.host.setup.releases import NAME
from cloudgrpc.node import disk_readme

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config


def run(_load: object, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    machine.check()
    if not gateways.has_run():
        raise SetupFailed(
            reason=tr(
                "this machine has no server installed by `setup`; to move a manually configured gateway, "
                "run: {cloudgrpc:admin move}"
            )
        )
    if args.cancel:
        _cancel(args)
    else:
        _start(args)


def _start(args: argparse.Namespace) -> None:
    if not (args.yes or terminal.confirm_change(tr("Make this server read-only until the new server takes over?"))):
        return
    server_setup.write_kit()
    config = settings_file.load_installed()
    moved = json.loads(machine.run_cli("admin", "move", "--yes", "--json"))
    if local_nodes.read_installed():
        print(*_build_steps_with_disks(config, moved["backup"]), sep="\n")
    else:
        print(*_build_next_steps(server_setup.format_host_names(config), moved["backup"]), sep="\n")


def _build_steps_with_disks(config: Config, backup: str) -> list[str]:
    """Return the instructions for moving a server that has local nodes.

    Those nodes can only reach a gateway on their own machine, so their disks must move too.
    """
    # `cloudgrpc` isn't installed on the new machine yet, but each data disk has a copy.
    stores = [store for store in map(node.get_disk, local_nodes.read_installed()) if store]
    copies = [store.parent / disk_readme.PROGRAM_FOLDER / NAME for store in stores]
    program = next(filter(os.path.isfile, copies), NAME)
    command = f"sudo {program} setup --recover {KIT.name} --moved {backup}"
    host = config.cluster.gateway_host or server_setup.format_host_names(config)
    lines = [
        tr("The server is now read-only, and its final backup is on its disks. Next steps:"),
        tr("  1. Copy the recovery kit to the new machine:  {kit}", kit=KIT),
        tr("  2. On this machine, run:  {cloudgrpc:uninstall}"),
        tr("  3. Move the disks to the new machine and mount them under /mnt."),
    ]
    for node_id in local_nodes.read_installed():
        if node.get_disk(node_id) is None:
            store = node.DATA / f"{node.STORE_PREFIX}{node_id}"
            lines.append(
                tr(
                    "     Copy {folder} into {target} on the new machine.",
                    folder=store,
                    target=local_nodes.COPIED_CHUNKS_FOLDER,
                )
            )
    return [
        *lines,
        tr(
            "  4. If possible, point this address to the new machine so that phones and remote nodes can find it:  "
            "{host}",
            host=host,
        ),
        tr("  5. On the new machine, run:  {command}", command=command),
        tr("To cancel the move, run:  {cloudgrpc:move --cancel}"),
    ]


def _build_next_steps(names: str, backup: str) -> list[str]:
    # A server that runs its own nodes still stores chunks after the move.
    if machine.read_node_ports():
        last = tr(
            "  4. KEEP the old server until its nodes are drained, because they still store files. Once the new "
            "server is accepting changes, drain each of those nodes:  {cloudgrpc:admin node drain ID}"
        )
    else:
        last = tr("  4. Once the new server is accepting changes, run this on the old one:  {cloudgrpc:uninstall}")
    command = format_command("setup --recover", KIT.name, "--moved", backup)
    return [
        tr("The server is now read-only, and its final backup is on the nodes. Next steps:"),
        tr("  1. Copy the recovery kit to the new server:  {kit}", kit=KIT),
        tr("  2. At your domain registrar, point these hostnames to the new server:  {names}", names=names),
        tr("  3. On the new server, run:  {command}", command=command),
        last,
        tr("To cancel the move, run:  {cloudgrpc:move --cancel}"),
    ]


def _cancel(args: argparse.Namespace) -> None:
    if not (args.yes or terminal.confirm_change(tr("Allow changes on this server again?"))):
        return
    force = ["--force"] if args.force else []
    print(machine.run_cli("admin", "move", "--cancel", "--yes", *force), end="")
