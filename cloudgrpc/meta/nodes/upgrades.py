"""Record the nodes' versions and upgrades, and let one node at a time switch to a new release.

`core.nodes.upgrades` explains the states.
"""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, FETCHING, RUNNING, SWITCHING, WAITING, Report, next_state
from cloudgrpc.meta.clock import liveness
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.prepared import update_row
from cloudgrpc.meta.replication import tallies

# A node that comes back with its earlier program, as after a power cut, reports no reason itself.
UNKNOWN_FAILURE = "it restarted while the upgrade was being tested"


def ask(node: Node, operator: str, *, is_wanted: bool) -> None:
    """Start or cancel the upgrade of a node whose row is locked. Do nothing if its state does not allow that."""
    if is_wanted and node.upgrade in {ALLOWED, FAILED}:
        state = FETCHING
    elif not is_wanted and node.upgrade in RUNNING:
        state = ALLOWED
    else:
        return
    update_row(Node.node_id, node.node_id, upgrade=state, upgrade_reason="")
    events.record(kinds.NodeUpgradeAsked(node_id=node.node_id, is_cancelled=not is_wanted), operator=operator)


def note(node_id: str, report: Report, wanted: str) -> None:
    """Record a node's report, and an event if its upgrade has just failed. `wanted`: the offered version."""
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None:
        return
    state = next_state(node.upgrade, report, wanted)
    reason = ""
    if state == FAILED:
        reason = report.reason or node.upgrade_reason or UNKNOWN_FAILURE
    update_row(Node.node_id, node_id, version=report.version, upgrade=state, upgrade_reason=reason)

    had_failed_before = node.upgrade == FAILED
    if state == FAILED and not had_failed_before:
        events.record(kinds.NodeUpgradeFailed(node_id=node_id, reason=reason))


def can_spare(node_id: str, others: set[str]) -> bool:
    """Return whether these other nodes have a good copy of every chunk that the node has."""
    for joined_holders, tally in tallies.totals().tallies.items():
        holders = set(joined_holders.split(","))
        if tally.chunks and node_id in holders and holders.isdisjoint(others):
            return False
    return True


def take_turn(node_id: str, patience_us: int) -> None:
    """Let a waiting node switch, unless another one does. That one's turn ends when it is silent for `patience_us`."""
    liveness.save()
    # All rows are locked, so that two gateways cannot give the turn to two nodes.
    every_node = list(locked(Node.select().order_by(Node.node_id)))
    heard_since = now() - patience_us
    is_turn_taken = any(node.upgrade == SWITCHING and node.last_heartbeat_at > heard_since for node in every_node)
    if not is_turn_taken:
        Node.update(upgrade=SWITCHING).where(Node.node_id == node_id, Node.upgrade == WAITING).execute()
