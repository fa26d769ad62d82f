"""`admin --nodes`: print a line for each storage node, followed by notes on any problems."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.views import charts, node_text
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.render import BOLD, DIM, styled

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# ANSI styles
RED = "31"
YELLOW = "33"


def parse_options(args: argparse.Namespace) -> bool:
    """Return whether --json was passed."""
    return bool(args.json)


def show(client: AdminClient, is_json: bool) -> None:
    # `upgrade` polls this view until every node has responded again, and an idle node only responds when probed.
    nodes = list(client.get_node_listing(probe=True).nodes)
    if is_json:
        render.print_json([to_json(node) for node in nodes])
        return
    if not nodes:
        print("No nodes yet. Start one with: cloudgrpc node node1 9001 2")
        return
    rows = [
        [*row, node_text.format_version(node)] for row, node in zip(node_text.format_rows(nodes), nodes, strict=True)
    ]
    head, *lines = charts.format_table([*node_text.get_titles(nodes), "Version"], rows, node_text.RIGHT_ALIGNED)
    print(styled(head, BOLD))
    now = datetime.now(UTC)
    for node, line in zip(nodes, lines, strict=True):
        print(styled(line, RED if node.status == node_text.OFFLINE else ""))
        speeds = {"reads": node.read_bytes_s, "writes": node.write_bytes_s}
        if measured := [f"{verb} {charts.format_speed(speed)}" for verb, speed in speeds.items() if speed]:
            print(styled(f"  {', '.join(measured)}", DIM))
        for note in node_text.list_problems(node, now):
            print(styled(f"  ! {note}", YELLOW))


def to_json(node: pb.NodeInfo) -> dict[str, object]:
    """Return a node as JSON data. Sizes are in bytes, times are in UTC, and null means never.

    health, error_rate: 0 to 1.

    way: "inbound" if the gateway connects to the node's address, "tunnel" if it uses connections the node opened.

    version: null if the node hasn't reported it.

    upgrade: as in NodeInfo; null if only the node's owner can upgrade it.

    failure_zone: the same for all nodes that count as one zone, by name or by machine.

    offered_bytes, limit_bytes: the size the node reports, and the admin's limit. Its capacity is the smaller one.

    earned: how much of its full share of new chunks the node receives, 0 to 1. It rises as the node passes storage
    proofs, which show that it still has its chunks.

    reason: why the node isn't accepting new chunks, or null if it is.

    unreachable: the node sends heartbeats, but this gateway can't read from it. If it's offline, no gateway can.

    last_answer: when a gateway last recorded a successful read from the node.

    latency_ms: the duration of a small request, or null if it hasn't been measured.

    read_bytes_s, write_bytes_s: transfer speed from and to the node, or null before the first large transfer.

    copies_left, drain_seconds_left: the remaining work, if the node is being drained.

    copies_stuck: how many of copies_left are damaged and have no good copy on any node.

    scrub_progress: progress of the current scrub, 0 to 1.

    collecting: false if garbage collection is stopped on this node.
    """
    return {
        "node_id": node.node_id,
        "address": f"{node.host}:{node.port}",
        "way": node.way or None,
        "zone": node.zone or None,
        "failure_zone": node.failure_zone or None,
        "status": node.status,
        "version": node.version or None,
        "upgrade": node.upgrade or None,
        "upgrade_reason": node.upgrade_reason or None,
        "reason": node.reason or None,
        "unreachable": node.unreachable,
        "health": node.health_score,
        "capacity_bytes": node.storage_capacity,
        "offered_bytes": node.offered_bytes,
        "limit_bytes": node.limit_bytes or None,
        "earned": node.earned,
        "distrusted_since": node.distrusted_since or None,
        "used_bytes": node.storage_used,
        "chunks": node.chunk_count,
        "latency_ms": node.latency_ms if node.latency_ms >= 0 else None,
        "read_bytes_s": node.read_bytes_s or None,
        "write_bytes_s": node.write_bytes_s or None,
        "error_rate": node.error_rate,
        "last_heartbeat": node.last_heartbeat or None,
        "heartbeat_age_s": node.heartbeat_age_s,
        "last_answer": node.last_answer or None,
        "registered_at": node.registered_at or None,
        "offline_since": node.offline_since or None,
        "cpu_cores": node.cpu_cores or None,
        "draining_since": node.draining_since or None,
        "copies_left": node.copies_left if node.draining_since else None,
        "copies_stuck": node.copies_stuck if node.draining_since else None,
        "drain_seconds_left": node.drain_seconds_left if node.draining_since and node.drain_seconds_left >= 0 else None,
        "scrubbed_at": node.scrubbed_at or None,
        "scrub_progress": node.scrub_progress,
        "scrub_bad": node.scrub_bad,
        "collecting": node.collecting,
        "inventory_at": node.inventory_at or None,
        "metrics_address": node.metrics_address or None,
        "instance_id": node.instance_id or None,
    }
