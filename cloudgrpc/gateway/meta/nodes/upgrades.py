"""Record node versions and upgrade states, and let one node at a time switch to a new release.

See `core.nodes.upgrades` for the states.
"""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.nodes.upgrades import (
    ALLOWED,
    FAILED,
    FETCHING,
    RUNNING,
    SWITCHING,
    WAITING,
    UpgradeReport,
    decide_next_state,
)
from cloudgrpc.gateway.meta.clock import liveness
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.prepared import update_row
from cloudgrpc.gateway.meta.replication import tallies

# A node that comes back running its previous version (after a power cut, for example) doesn't report a reason.
UNKNOWN_FAILURE = "it restarted while the upgrade was being tested"


def start_or_cancel(node: Node, operator: str, *, is_wanted: bool) -> None:
    """Start or cancel a node's upgrade, if its state allows it. The node's row must already be locked."""
    if is_wanted and node.upgrade in {ALLOWED, FAILED}:
        state = FETCHING
    elif not is_wanted and node.upgrade in RUNNING:
        state = ALLOWED
    else:
        return
    update_row(Node.node_id, node.node_id, upgrade=state, upgrade_reason="")
    events.record(kinds.NodeUpgradeRequested(node_id=node.node_id, is_cancelled=not is_wanted), operator=operator)


def record_report(node_id: str, report: UpgradeReport, wanted: str) -> None:
    """Store a node's report, and record an event if its upgrade has just failed.

    `wanted` is the offered version.
    """
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None:
        return
    state = decide_next_state(node.upgrade, report, wanted)
    reason = ""
    if state == FAILED:
        reason = report.reason or node.upgrade_reason or UNKNOWN_FAILURE
    update_row(Node.node_id, node_id, version=report.version, upgrade=state, upgrade_reason=reason)

    had_failed_before = node.upgrade == FAILED
    if state == FAILED and not had_failed_before:
        events.record(kinds.NodeUpgradeFailed(node_id=node_id, reason=reason))


def is_redundant(node_id: str, others: set[str]) -> bool:
    """Return whether every chunk on the node also has a good copy on one of the nodes in `others`."""
    for joined_holders, tally in tallies.get_totals().tallies.items():
        holders = set(joined_holders.split(","))
        if tally.chunks and node_id in holders and holders.isdisjoint(others):
            return False
    return True


def try_start_switch(node_id: str, patience_us: int) -> None:
    """Let a waiting node switch to the new version, unless another node is already switching.

    A switching node loses its turn if it sends no heartbeat for `patience_us`.
    """
    liveness.save()
    # Lock all rows, so that two gateways can't each let a different node switch.
    all_nodes = list(locked(Node.select().order_by(Node.node_id)))
    cutoff = now() - patience_us
    is_turn_taken = any(node.upgrade == SWITCHING and node.last_heartbeat_at > cutoff for node in all_nodes)
    if not is_turn_taken:
        Node.update(upgrade=SWITCHING).where(Node.node_id == node_id, Node.upgrade == WAITING).execute()
