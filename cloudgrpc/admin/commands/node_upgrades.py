"""`admin node upgrade`: upgrade nodes to the release that the server offers.

The command only requests the upgrades and reports on them. The gateway carries them out, even if this terminal is
closed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.admin.views import node_text
from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, RUNNING
from cloudgrpc.errors import Exit, UsageWrong
from cloudgrpc.terminal.flags import add_yes

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from cloudgrpc.terminal.subcommands import Actions

# How long a node can go without a heartbeat before `--wait` gives up on it. A node may send none for the whole time
# that it's testing a new release.
SILENCE_S = 600
WORDS = "Upgrade nodes to the server's release, one at a time. Files stay readable, and failed upgrades roll back."


def add(actions: Actions, prog: str) -> None:
    parser = actions.add("upgrade", lambda _: None, WORDS, f"{prog} upgrade --wait\n{prog} upgrade node3")
    parser.set_defaults(handler=_upgrade)
    parser.add_argument("node_ids", metavar="ID", nargs="*", help="node names (default: all)")
    parser.add_argument(
        "--wait", action="store_true", help="wait for the upgrade to finish; exit code is 1 if any node failed"
    )
    parser.add_argument("--cancel", action="store_true", help="cancel unfinished upgrades")
    add_yes(parser)


def _upgrade(client: AdminClient, args: argparse.Namespace) -> int:
    """Request or cancel upgrades for the given nodes (or all), and list those still on another version.

    An upgrade is only requested for nodes that allow upgrades from the server or whose last upgrade failed. Return the
    exit code, which is 1 if an upgrade has failed.
    """
    listing = client.node_listing()
    wanted = listing.offered_version
    if not wanted:
        raise UsageWrong(reason="this server has no release for nodes; to install one, run: cloudgrpc upgrade RELEASE")
    nodes = [client.node(node_id) for node_id in args.node_ids] or listing.nodes
    node_ids = {node.node_id for node in nodes}

    changeable_states = RUNNING if args.cancel else (ALLOWED, FAILED)
    to_change = [node.node_id for node in nodes if node.upgrade in changeable_states and node.version != wanted]
    question = "Cancel the upgrade for these nodes?" if args.cancel else f"Upgrade these nodes to {wanted}?"
    if to_change and not common.confirm_unless_yes(args, [", ".join(to_change)], question):
        return Exit.OK
    for node_id in to_change:
        client.change_node(node_id, upgrade=not args.cancel)
    if args.wait:
        common.watch(lambda: _progress(client, node_ids), "the upgrade")

    behind = [node for node in client.nodes() if node.node_id in node_ids and node.version != wanted]
    common.print_status(f"Nodes running {wanted}: {len(node_ids) - len(behind)} of {len(node_ids)}.")
    if behind:
        _print_behind(behind, listing.upgrade_line)
    has_failed = any(node.upgrade == FAILED for node in behind)
    return Exit.FAILED if has_failed and not args.cancel else Exit.OK


def _print_behind(nodes: list[pb.NodeInfo], upgrade_line: str) -> None:
    """Explain why each node is still on another version, and what the admin can do about it."""
    for node in nodes:
        common.print_status(f"{node.node_id} ({node_text.version(node)}, {node.status}): {node_text.upgrade(node)}")
    if any(node.upgrade in RUNNING for node in nodes):
        print("To check progress, run: cloudgrpc admin --nodes")
    print("To upgrade a machine manually, run this command on it:")
    common.print_status(f"  {upgrade_line}")


def _progress(client: AdminClient, node_ids: set[str]) -> str:
    """Return a progress line for the running upgrades, or "" if there's nothing left to wait for."""
    heard = [node for node in client.nodes() if node.node_id in node_ids and node.heartbeat_age_s < SILENCE_S]
    return "; ".join(f"{node.node_id} {node_text.upgrade(node)}" for node in heard if node.upgrade in RUNNING)
