"""Record the nodes' versions and upgrades. `core.nodes.upgrades` explains the states."""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, FETCHING, RUNNING, SWITCHING, WAITING, Report, next_state
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.prepared import update_row
from cloudgrpc.meta.replication import tallies


def ask(node: Node, operator: str, *, is_wanted: bool) -> None:
    """Start or cancel the upgrade of a locked node. One that cannot take it stays as it is."""
    if node.upgrade in ((ALLOWED, FAILED) if is_wanted else RUNNING):
        update_row(Node.node_id, node.node_id, upgrade=FETCHING if is_wanted else ALLOWED, upgrade_reason="")
        events.record(kinds.NodeUpgradeAsked(node_id=node.node_id, is_cancelled=not is_wanted), operator=operator)


def note(node_id: str, report: Report, wanted: str) -> None:
    if (node := locked(Node.select().where(Node.node_id == node_id)).first()) is None:
        return
    state = next_state(node.upgrade, report, wanted)
    reason = (report.reason or node.upgrade_reason or "it restarted during the trial") if state == FAILED else ""
    update_row(Node.node_id, node_id, version=report.version, upgrade=state, upgrade_reason=reason)
    if state == FAILED != node.upgrade:
        events.record(kinds.NodeUpgradeFailed(node_id=node_id, reason=reason))


def can_spare(node_id: str, others: set[str]) -> bool:
    """Return whether these other nodes have a good copy of every chunk that the node has."""
    groups = (set(holders.split(",")) for holders, tally in tallies.totals().tallies.items() if tally.chunks)
    return all(group & others for group in groups if node_id in group)


def take_turn(node_id: str, patience_us: int) -> None:
    """Let a waiting node switch, unless another does. That one's turn ends when it is silent for `patience_us`."""
    everyone = list(locked(Node.select().order_by(Node.node_id)))
    if not any(one.upgrade == SWITCHING and one.last_heartbeat_at > now() - patience_us for one in everyone):
        Node.update(upgrade=SWITCHING).where(Node.node_id == node_id, Node.upgrade == WAITING).execute()
