"""`admin node upgrade`: bring nodes to the release that the server offers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.admin.views import node_text
from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, RUNNING
from cloudgrpc.errors import Exit, UsageWrong

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.terminal.subcommands import Actions

SILENCE_S = 600  # a node may be silent during its trial
WORDS = "Upgrade nodes to the server's release: one at a time, while all files stay readable. A failed one goes back."


def add(actions: Actions, prog: str) -> None:
    parser = actions.add("upgrade", lambda _: None, WORDS, f"{prog} upgrade --wait\n{prog} upgrade node3")
    parser.set_defaults(handler=_upgrade)
    parser.add_argument("node_ids", metavar="ID", nargs="*", help="names of nodes (default: all)")
    parser.add_argument("--wait", action="store_true", help="wait until it is over; exit code 1 if a node failed")
    parser.add_argument("--cancel", action="store_true", help="cancel the upgrades that are not over")
    common.add_yes(parser)


def _upgrade(client: AdminClient, args: argparse.Namespace) -> int:
    listing = client.node_listing()
    if not (wanted := listing.offered_version):
        raise UsageWrong(reason="this server keeps no release for nodes; install one with: cloudgrpc upgrade RELEASE")
    nodes = [client.node(node_id) for node_id in args.node_ids] or listing.nodes
    states = RUNNING if args.cancel else (ALLOWED, FAILED)
    if due := [node.node_id for node in nodes if node.upgrade in states and node.version != wanted]:
        question = "Cancel their upgrade?" if args.cancel else f"Upgrade them to {wanted}?"
        if not common.confirm_unless_yes(args, [", ".join(due)], question):
            return Exit.OK
    for node_id in due:
        client.change_node(node_id, upgrade=not args.cancel)
    names = {node.node_id for node in nodes}
    if args.wait:
        common.watch(lambda: _progress(client, names), "the upgrade")
    behind = [node for node in client.nodes() if node.node_id in names and node.version != wanted]
    common.print_status(f"{len(names) - len(behind)} of {len(names)} nodes run {wanted}.")
    for node in behind:
        common.print_status(f"{node.node_id} ({node_text.version(node)}, {node.status}): {node_text.upgrade(node)}")
    if any(node.upgrade in RUNNING for node in behind):
        print("Follow it with: cloudgrpc admin --nodes")
    if behind:
        print("To upgrade a machine by hand, paste this line there:")
        common.print_status(f"  {listing.upgrade_line}")
    return Exit.FAILED if any(node.upgrade == FAILED for node in behind) and not args.cancel else Exit.OK


def _progress(client: AdminClient, names: set[str]) -> str:
    online = [node for node in client.nodes() if node.node_id in names and node.heartbeat_age_s < SILENCE_S]
    return "; ".join(f"{node.node_id} {node_text.upgrade(node)}" for node in online if node.upgrade in RUNNING)
