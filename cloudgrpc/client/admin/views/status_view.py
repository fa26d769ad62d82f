"""`admin --status`: print the cluster's status, warnings first.

The exit code shows whether copies are missing or data is lost.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.views import charts, status_text
from cloudgrpc.client.admin.views.status_text import ClusterState
from cloudgrpc.client.terminal import render
from cloudgrpc.core.monitoring.admin_warnings import DatabaseBehind, ServerReplaced
from cloudgrpc.core.monitoring.cluster_health import RISK_MESSAGES
from cloudgrpc.core.units import format_percent, format_size

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

LABEL_WIDTH = 14

# Widths in terminal cells.
BAR_WIDTH = 30
GRAPH_WIDTH = 30
# ANSI styles
RED = "31"
GREEN = "32"
YELLOW = "33"
STYLES = {ClusterState.HEALTHY: GREEN, ClusterState.LOST: RED}
STALE_COUNT_AGE = timedelta(minutes=1)
DISK_PARTS = {
    "live_bytes": "live data",
    "history_bytes": "versions and trash",
    "deleted_bytes": "deleted but retained",
    "replica_bytes": "extra copies",
    "other_bytes": "incomplete uploads and overhead",
    "free_bytes": "free",
}


def parse_options(args: argparse.Namespace) -> bool:
    """Return whether --json was passed."""
    return bool(args.json)


def show(client: AdminClient, is_json: bool) -> int:
    """Print the status and return the exit code."""
    status = client.status()
    if is_json:
        render.print_json(to_json(status))
        return status_text.get_exit_code(status)
    for warning in status.warnings:
        print(render.styled(render.printable(f"! {warning}"), YELLOW))
    if status.warnings:
        print()
    for label, text, style in _format_lines(status, client.address, datetime.fromisoformat(status.asked_at)):
        print(f"{render.styled(label.ljust(LABEL_WIDTH), render.BOLD)}{render.styled(text, style)}")
    return status_text.get_exit_code(status)


def _format_lines(status: pb.SystemStatusResponse, address: str, now: datetime) -> Iterator[tuple[str, str, str]]:
    """Yield (label, text, ANSI style) for each line of the status.

    "Allocated" compares the sum of all quotas with the limit on that sum. Chunks are counted in stages, so an extra
    line shows the age of the oldest count unless it's recent.
    """
    state = status_text.get_state(status)
    health = charts.format_health(status.system_health)
    if state is ClusterState.HEALTHY and status_text.count_failed_disks(status):
        # Not a `ClusterState`, because scripts rely on the values of "state" in the JSON.
        yield "Cluster", f"a disk is missing or has failed (health {health})", YELLOW
    else:
        is_replaced = any(warning.coded.code == ServerReplaced.code for warning in status.concerns)
        label = (
            "replaced by another server, read-only" if is_replaced and state is not ClusterState.LOST else state.value
        )
        yield "Cluster", f"{label} (health {health})", STYLES.get(state, YELLOW)
    uptime = charts.format_time_ago(status.started_at, now).removesuffix(" ago")
    yield "Gateway", f"{address}, version {render.printable(status.version)}, up for {uptime}", ""
    if status.database:
        yield "Database", render.printable(status.database), ""
    yield "Pool used", _format_usage_bar(status.disk.used_bytes, status.global_capacity_bytes), ""
    for part, text in DISK_PARTS.items():
        yield "", f"{format_size(getattr(status.disk, part)):>9}  {text}", ""
    if status.disk.saved_bytes:
        yield "Compression", f"{format_size(status.disk.saved_bytes)} saved", ""
    label, taken_bytes = status_text.get_allocation(status)
    yield label, _format_usage_bar(taken_bytes, status.promisable_bytes), ""
    # It's zero whenever there are fewer zones than copies, which has its own warning unless the admin has accepted it.
    if status.zone_safe_bytes:
        yield "Zone-safe", f"{format_size(status.zone_safe_bytes)} of capacity with each copy in a different zone", ""
    yield "Nodes", status_text.describe_nodes(status), ""
    yield "Chunks", status_text.describe_chunks(status.chunks), ""
    if status.chunks.counted_at and now - datetime.fromisoformat(status.chunks.counted_at) >= STALE_COUNT_AGE:
        yield "", f"counted in stages, oldest count from {charts.format_time_ago(status.chunks.counted_at, now)}", ""
    yield "Copies", status_text.describe_copies(status.chunks), ""
    if status.accepted_risk in RISK_MESSAGES:
        yield "Accepted risk", RISK_MESSAGES[status.accepted_risk], ""
    yield "Repair", status_text.describe_repair(status.chunks), ""
    yield "Backup", _describe_backup(status, now), ""
    yield from _format_task_errors(status)
    yield "Encrypted", status_text.describe_encryption(status), ""
    span = status_text.describe_speed_period(status)
    for label, now_bytes_s, values in (
        ("Up", status.up_bytes_s, status_text.upload_speeds(status)),
        ("Down", status.down_bytes_s, status_text.download_speeds(status)),
    ):
        (drawn,) = charts.draw_graph(values, GRAPH_WIDTH)
        yield label, f"{drawn}  {charts.format_speed(now_bytes_s)}" + (f", {span}" if span else ""), ""
    yield "People", status_text.describe_users(status), ""
    yield "Content", status_text.describe_content(status), ""
    if not status.has_no_sales:
        yield "Payments", status_text.describe_payments(status), ""


def _describe_backup(status: pb.SystemStatusResponse, now: datetime) -> str:
    if any(warning.coded.code == DatabaseBehind.code for warning in status.concerns):
        return "nodes differ from the database"
    if not status.backup_made_at:
        return "no backup on the nodes"
    if status.backup_lag_s >= 1:
        return f"nodes are {status.backup_lag_s:,.0f} s behind"
    if now - datetime.fromisoformat(status.backup_made_at) < timedelta(seconds=1):
        return "nodes are up to date"
    return f"nodes are up to date as of {render.local_time(status.backup_made_at)}"


def _format_task_errors(status: pb.SystemStatusResponse) -> Iterator[tuple[str, str, str]]:
    for number, record in enumerate(status.task_errors):
        yield "" if number else "Task errors", _describe_task_errors(record), YELLOW if record.failing_since else ""


def _describe_task_errors(record: pb.TaskErrors) -> str:
    state = f"failing since {render.local_time(record.failing_since)}" if record.failing_since else "recovered"
    count = "1 error" if record.error_count == 1 else f"{record.error_count:,} errors"
    return render.printable(f"{record.task}: {state}, {count}, last on {record.gateway}: {record.last_error}")


def _format_usage_bar(part: int, whole: int) -> str:
    bar = charts.draw_meter(part, whole, BAR_WIDTH)
    return f"{bar}  {charts.format_usage(part, whole)}, {format_percent(part, whole)}"


def to_json(status: pb.SystemStatusResponse) -> dict[str, object]:
    """Return the status as JSON data. Sizes are in bytes, speeds in bytes per second, and times in UTC.

    state: "healthy", "disk_low", "missing", "no_writes", "moving", "restored" or "lost" (the worst that applies).
    health: 0 to 1.
    mode: "open", "moving", or "restored" while the gateway is read-only after a restore.
    accepted_risk: the smallest failure that a single-machine server wouldn't survive: "disk", "machine" or null.
    warning_codes: a stable code for each warning.
    task_errors: the maintenance tasks that are failing, or recovered in the last 24 hours.
    backup_made_at: the nodes have every change up to this time.
    backup_lag_s: how long a later change has been waiting to be backed up.
    pool: used_bytes here is what counts towards quotas.
    disk: a breakdown of the space on the nodes, and the amount saved by compression.
    chunks: the number of chunks in each replication state.
    repair: the copies to restore, and the seconds remaining (null if unknown).
    encryption: whether new data is encrypted, and how much older data is still unencrypted.
    speeds: samples from the last few minutes, oldest first. Each is an average over span_s seconds.
    payments_today: the number of payments by status.
    """
    chunks = status.chunks
    return {
        "state": status_text.get_state(status).name.lower(),
        "health": status.system_health,
        "mode": status.mode,
        "can_write": status.can_write,
        "warnings": list(status.warnings),
        "warning_codes": [warning.coded.code or warning.kind for warning in status.concerns],
        "task_errors": [
            {
                "task": record.task,
                "gateway": record.gateway,
                "error_count": record.error_count,
                "consecutive_errors": record.consecutive_errors,
                "failing_since": record.failing_since or None,
                "last_error": record.last_error,
                "last_error_code": record.last_error_code,
                "last_error_at": record.last_error_at,
            }
            for record in status.task_errors
        ],
        "accepted_risk": status.accepted_risk or None,
        "backup_made_at": status.backup_made_at or None,
        "backup_lag_s": status.backup_lag_s,
        "version": status.version,
        "started_at": status.started_at,
        "asked_at": status.asked_at,
        "clock_confirmed": not status.clock_unconfirmed,
        "database": status.database,
        "last_event_id": status.last_event_id,
        "pool": {
            "capacity_bytes": status.global_capacity_bytes,
            "used_bytes": status.global_used_bytes,
            "promised_bytes": status.promised_bytes,
            "promisable_bytes": status.promisable_bytes,
            "zone_safe_bytes": status.zone_safe_bytes,
        },
        "disk": {part: getattr(status.disk, part) for part in ("used_bytes", *DISK_PARTS, "saved_bytes")},
        "nodes": {"total": status.total_nodes, "online": status.online_nodes},
        "chunks": {
            "total": status.total_chunks,
            "whole": chunks.whole,
            "missing": chunks.missing,
            "lost": chunks.lost,
            "copies_wanted": chunks.copies_wanted,
            "copies_promised": chunks.copies_promised,
            "write_quorum": chunks.write_quorum,
            "counted_at": chunks.counted_at or None,
        },
        "repair": {
            "copies": chunks.copies_missing,
            "bytes": chunks.bytes_missing,
            "bytes_s": chunks.repair_bytes_s,
            "seconds_left": chunks.repair_seconds_left if chunks.repair_seconds_left >= 0 else None,
        },
        "encryption": {
            "at_rest": status.encrypts,
            "chunks_left": chunks.unsealed,
            "bytes_left": chunks.bytes_unsealed,
        },
        "up_bytes_s": status.up_bytes_s,
        "down_bytes_s": status.down_bytes_s,
        "speeds": [
            {"up_bytes_s": sample.up_bytes_s, "down_bytes_s": sample.down_bytes_s, "span_s": sample.span_s}
            for sample in status.speeds
        ],
        "users": status.total_users,
        "disabled_users": status.disabled_users,
        "sessions": status.sessions,
        "files": status.total_files,
        "uploads": status.uploads,
        "payments_today": dict(sorted(status.payments_today.items())),
        "revenue_today": status.revenue_today_xaf,
        "test_sales_today": status.test_sales_today,
        "currency": status.currency,
        "payments_attention": status.payments_attention,
    }
