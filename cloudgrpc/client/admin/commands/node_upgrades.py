"""`admin node upgrade`: upgrade nodes to the release that the server offers.

The command only requests the upgrades and reports on them. The gateway carries them out, even if this terminal is
closed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.views import node_text
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, RUNNING
from cloudgrpc.errors import Exit, UsageWrong

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.client.terminal.subcommands import SubcommandSet
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# How long a node can go without a heartbeat before `--wait` gives up on it. A node may send none for the whole time
# that it's testing a new release.
MAX_HEARTBEAT_AGE_S = 600
DESCRIPTION = (
    "Upgrade nodes to the server's release, one at a time. Files stay readable, and failed upgrades roll back."
)


def add_subcommand(actions: SubcommandSet, prog: str) -> None:
    parser = actions.add("upgrade", lambda _: None, DESCRIPTION, f"{prog} upgrade --wait\n{prog} upgrade node3")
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
    listing = client.get_node_listing()
    target = listing.offered_version
    if not target:
        raise UsageWrong(
            reason=f"this server has no release for nodes; to install one, run: {format_command('upgrade RELEASE')}"
        )
    nodes = [client.node(node_id) for node_id in args.node_ids] or listing.nodes
    node_ids = {node.node_id for node in nodes}

    changeable_states = RUNNING if args.cancel else (ALLOWED, FAILED)
    to_change = [node.node_id for node in nodes if node.upgrade in changeable_states and node.version != target]
    question = "Cancel the upgrade for these nodes?" if args.cancel else f"Upgrade these nodes to {target}?"
    if to_change and not common.confirm_unless_yes(args, [", ".join(to_change)], question):
        return Exit.OK
    for node_id in to_change:
        client.change_node(node_id, upgrade=not args.cancel)
    if args.wait:
        common.watch(lambda: _describe_progress(client, node_ids), "the upgrade")

    outdated = [node for node in client.nodes() if node.node_id in node_ids and node.version != target]
    common.print_status(f"Nodes running {target}: {len(node_ids) - len(outdated)} of {len(node_ids)}.")
    if outdated:
        _print_outdated(outdated, listing.upgrade_line)
    has_failed = any(node.upgrade == FAILED for node in outdated)
    return Exit.FAILED if has_failed and not args.cancel else Exit.OK


def _print_outdated(nodes: list[pb.NodeInfo], upgrade_command: str) -> None:
    """Explain why each node is still on another version, and what the admin can do about it."""
    for node in nodes:
        common.print_status(
            f"{node.node_id} ({node_text.format_version(node)}, {node.status}): {node_text.describe_upgrade(node)}"
        )
    if any(node.upgrade in RUNNING for node in nodes):
        common.print_status(f"To check progress, run: {format_command('admin --nodes')}")
    print("To upgrade a machine manually, run this command on it:")
    common.print_status(f"  {upgrade_command}")


def _describe_progress(client: AdminClient, node_ids: set[str]) -> str:
    """Return a progress line for the running upgrades, or "" if there's nothing left to wait for."""
    responsive = [
        node for node in client.nodes() if node.node_id in node_ids and node.heartbeat_age_s < MAX_HEARTBEAT_AGE_S
    ]
    return "; ".join(
        f"{node.node_id} {node_text.describe_upgrade(node)}" for node in responsive if node.upgrade in RUNNING
    )
