"""Format storage nodes as table rows, notes and detail lists. No I/O."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.views import charts
from cloudgrpc.client.terminal.render import local_time, printable
from cloudgrpc.core.nodes import upgrades
from cloudgrpc.core.nodes.node_registration import INBOUND, TUNNEL
from cloudgrpc.core.units import format_percent, format_size

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from cloudgrpc.pb import cloud_storage_pb2 as pb

TITLES = ["Node", "Status", "Connection", "Zone", "Health", "Usage", "Used", "Chunks", "Latency", "Seen"]
RIGHT_ALIGNED = ["Health", "Used", "Chunks", "Latency", "Seen"]

# Width of the node's usage bar.
BAR_WIDTH = 5

ONLINE = "online"
OFFLINE = "offline"
CONNECTION_LABELS = {
    INBOUND: "inbound: the gateway connects to the node",
    TUNNEL: "tunnel: the node connects to the gateway",
}
UPGRADE_LABELS = {
    upgrades.MANUAL: "can't be upgraded from the server",
    upgrades.REFUSED: "its owner doesn't allow upgrades from the server",
    upgrades.ALLOWED: "can be upgraded",
    upgrades.FETCHING: "downloading the upgrade",
    upgrades.WAITING: "waiting for its turn and for all its files to be readable from other nodes",
    upgrades.SWITCHING: "testing the new version",
    upgrades.FAILED: "upgrade failed: {reason}",
}


def get_titles(nodes: Sequence[pb.NodeInfo], bar: int = BAR_WIDTH) -> list[str]:
    """Return the table's column titles.

    Omit "Connection" if no node uses a tunnel, "Zone" if no node has a zone, and "Usage" if the bar's width is 0.
    """
    is_shown = {
        "Connection": any(node.way == TUNNEL for node in nodes),
        "Zone": any(node.zone for node in nodes),
        "Usage": bar,
    }
    return [title for title in TITLES if is_shown.get(title, True)]


def format_rows(nodes: Sequence[pb.NodeInfo], bar: int = BAR_WIDTH) -> list[list[str]]:
    """Return a table row for each node, with the same columns as `get_titles`."""
    columns = [TITLES.index(title) for title in get_titles(nodes, bar)]
    return [[cells[index] for index in columns] for cells in (_format_row(node, bar) for node in nodes)]


def format_status(node: pb.NodeInfo) -> str:
    return printable(node.status.replace("_", "-"))


def format_version(node: pb.NodeInfo) -> str:
    return printable(node.version) or "old"


def describe_upgrade(node: pb.NodeInfo) -> str:
    return printable(UPGRADE_LABELS.get(node.upgrade, "").format(reason=node.upgrade_reason))


def is_healthy(node: pb.NodeInfo) -> bool:
    return node.status == ONLINE and not node.reason


def list_problems(node: pb.NodeInfo, now: datetime) -> list[str]:
    """Return notes on problems that the table's columns don't show, most severe first."""
    return list(_iter_problems(node, now))


def summarise_problem(node: pb.NodeInfo, now: datetime) -> str:
    """Summarise the node's most severe problem, or return "" if it has none."""
    if node.draining_since and not node.offline_since:
        return describe_drain(node)
    is_plain = node.reason and not node.offline_since and not node.draining_since
    return printable(node.reason) if is_plain else next(_iter_problems(node, now), "")


def iter_details(node: pb.NodeInfo, now: datetime) -> Iterator[tuple[str, str]]:
    """Yield all details of a node as pairs of label and text.

    "Connection" says whether the gateway calls the node or uses its tunnel. "Inventory" is the last comparison of the
    node's inventory with the metadata, and "Auto cleanup" is its garbage collection.
    """
    yield "Node", printable(node.node_id)
    yield "Status", format_status(node)
    yield "Accepts data", f"no: {printable(node.reason)}" if node.reason else "yes"
    yield "Health", f"{charts.draw_meter(node.health_score, 1, 10)} {charts.format_health(node.health_score)}"
    full = format_percent(node.storage_used, node.storage_capacity)
    used = f"{charts.format_usage(node.storage_used, node.storage_capacity)}, {full}"
    yield "Used", f"{charts.draw_meter(node.storage_used, node.storage_capacity, 10)} {used}"
    yield "Chunks", f"{node.chunk_count:,}"
    yield "Address", f"{printable(node.host)}:{node.port}" + (f", {node.cpu_cores} cores" if node.cpu_cores else "")
    if node.way:
        yield "Connection", CONNECTION_LABELS.get(node.way) or printable(node.way)
    yield "Zone", printable(node.zone) or "none"
    yield "Latency", charts.format_latency(node.latency_ms) if node.latency_ms >= 0 else "not measured yet"
    yield "Errors", f"{node.error_rate:.1%} of recent requests"
    yield "Last seen", f"{charts.format_duration(node.heartbeat_age_s)} ago"
    if node.offline_since:
        yield "Offline", f"since {local_time(node.offline_since)}, {charts.format_time_ago(node.offline_since, now)}"
    if node.draining_since:
        yield "Draining", f"since {local_time(node.draining_since)}: {describe_drain(node)}"
    yield "Scrub", describe_scrub(node, now)
    yield "Inventory", f"last compared with metadata: {charts.format_time_ago(node.inventory_at, now)}"
    yield "Auto cleanup", "yes" if node.collecting else "stopped: unused chunks aren't being deleted (see events)"
    yield "Registered", local_time(node.registered_at)
    yield "Metrics", printable(node.metrics_address) or "none"
    yield "Instance", printable(node.instance_id)


def describe_drain(node: pb.NodeInfo) -> str:
    """Describe a drain's remaining work. Stuck copies can't be moved: they're damaged and no good copy exists."""
    if not node.copies_left:
        return "empty and ready to remove"
    copies = "1 copy" if node.copies_left == 1 else f"{node.copies_left:,} copies"
    notes = []
    if node.drain_bytes_short:
        notes.append(f"no room: the other online nodes need at least {format_size(node.drain_bytes_short)} more")
    if node.drain_copies_wanted < node.drain_copies_before:
        notes.append(f"each file will have {describe_remaining_copies(node)}")
    if not node.copies_stuck:
        time_left = [] if node.drain_bytes_short else [charts.format_time_left(node.drain_seconds_left)]
        return f"{copies} to move, {'; '.join([*time_left, *notes])}"
    stuck = (
        f"{node.copies_stuck:,} of which can't be moved"
        if node.copies_left > node.copies_stuck
        else "which can't be moved"
    )
    advice = "run admin check to list the damaged copies, then stop the node and remove it with --lost"
    return "; ".join([f"{copies} remaining, {stuck} (damaged, with no good copy available)", *notes, advice])


def describe_remaining_copies(node: pb.NodeInfo) -> str:
    copies = "1 copy" if node.drain_copies_wanted == 1 else f"{node.drain_copies_wanted} copies"
    return f"only {copies} instead of {node.drain_copies_before}"


def format_readmit_hint(node_id: str = "ID") -> str:
    command = format_command("admin node readmit", node_id)
    return f"If you still have a removed node's disk, you can recover its files with: {command}"


def describe_scrub(node: pb.NodeInfo, now: datetime) -> str:
    last = (
        f"last scrub finished {charts.format_time_ago(node.scrubbed_at, now)}" if node.scrubbed_at else "never scrubbed"
    )
    bad = f", {node.scrub_bad:,} damaged" if node.scrub_bad else ""
    if 0 < node.scrub_progress < 1:
        bar = charts.draw_meter(node.scrub_progress, 1, 10)
        return f"{bar} {format_percent(node.scrub_progress, 1)} done{bad}; {last}"
    return f"{last}{bad}"


def _format_row(node: pb.NodeInfo, bar: int) -> list[str]:
    return [
        printable(node.node_id),
        format_status(node),
        printable(node.way),
        printable(node.zone) or "-",
        charts.format_health(node.health_score),
        charts.draw_meter(node.storage_used, node.storage_capacity, bar),
        charts.format_usage(node.storage_used, node.storage_capacity),
        f"{node.chunk_count:,}",
        charts.format_latency(node.latency_ms),
        charts.format_duration(node.heartbeat_age_s),
    ]


def _iter_problems(node: pb.NodeInfo, now: datetime) -> Iterator[str]:
    """Yield notes on a node's problems, most severe first.

    `reason` is why the node isn't accepting new chunks. `collecting` is false while its garbage collection is stopped.
    """
    if node.offline_since:
        cause = ": it's sending heartbeats, but no gateway can read from it" if node.unreachable else ""
        yield f"offline for {charts.format_time_ago(node.offline_since, now).removesuffix(' ago')}{cause}"
    elif node.reason and not node.draining_since:
        yield f"not accepting new chunks: {printable(node.reason)}"
    if node.draining_since:
        yield f"draining: {describe_drain(node)}"
    if node.upgrade in {*upgrades.RUNNING, upgrades.FAILED}:
        yield describe_upgrade(node)
    if not node.collecting:
        yield "unused chunks aren't being deleted (see events)"
    if 0 < node.scrub_progress < 1:
        yield f"scrub: {describe_scrub(node, now)}"
    elif node.scrub_bad:
        yield f"damaged copies found in the last scrub: {node.scrub_bad:,}"
