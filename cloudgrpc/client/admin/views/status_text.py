"""Format the cluster's status as text: its state, nodes, copies, content and payments. No I/O."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.views import charts
from cloudgrpc.client.terminal.render import count
from cloudgrpc.core.monitoring.admin_warnings import (
    MasterKeyMissingWarning,
    NodeDiskFailed,
    ServerDiskFull,
    ServerDiskLow,
)
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.units import format_percent, format_size
from cloudgrpc.errors import Exit

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The value of `SystemStatusResponse.mode` after a restore.
RESTORED = "restored"


class ClusterState(Enum):
    """Cluster states and their descriptions, worst first. If several apply, the first is shown."""

    LOST = "data loss detected"
    RESTORED = "restored from backup, read-only"
    MOVING = "moving to another server, read-only"
    NO_WRITES = "new files can't be stored"
    MISSING = "copies are missing"
    DISK_LOW = "the server's local disk is almost full"
    HEALTHY = "healthy"


def has_lost_data(status: pb.SystemStatusResponse) -> bool:
    return bool(status.chunks.lost) or any(warning.kind == MasterKeyMissingWarning.code for warning in status.concerns)


def get_state(status: pb.SystemStatusResponse) -> ClusterState:
    if has_lost_data(status):
        return ClusterState.LOST
    if status.mode == RESTORED:
        return ClusterState.RESTORED
    if status.mode == "moving":
        return ClusterState.MOVING
    if not status.can_write:
        # Heartbeats can't be recorded on a full disk, which makes healthy nodes look like they're failing.
        is_disk_full = any(warning.coded.code == ServerDiskFull.code for warning in status.concerns)
        return ClusterState.DISK_LOW if is_disk_full else ClusterState.NO_WRITES
    if _lacks_copies(status.chunks):
        return ClusterState.MISSING
    return (
        ClusterState.DISK_LOW
        if any(warning.kind == ServerDiskLow.code for warning in status.concerns)
        else ClusterState.HEALTHY
    )


def get_exit_code(status: pb.SystemStatusResponse) -> int:
    if has_lost_data(status):
        return Exit.LOST
    return Exit.MISSING if _lacks_copies(status.chunks) else Exit.OK


def _lacks_copies(counts: pb.ChunkCounts) -> bool:
    return bool(counts.missing or (counts.whole and counts.copies_wanted < counts.copies_promised))


def get_allocation(status: pb.SystemStatusResponse) -> tuple[str, int]:
    """Return the label and byte count to show against `promisable_bytes`, the limit on the sum of quotas.

    On a server with shared space, quotas don't reserve anything, so show the bytes stored instead of the sum of quotas.
    """
    if status.has_shared_space:
        return "Stored", status.global_used_bytes
    return "Allocated", status.promised_bytes


def describe_chunks(counts: pb.ChunkCounts) -> str:
    return f"{counts.whole:,} complete, {counts.missing:,} with too few copies, {counts.lost:,} lost"


def describe_files(counts: pb.ChunkCounts) -> list[str]:
    """Return what's wrong with the stored files, worst first. Commands use this so that they agree with the status."""
    lines = []
    if counts.lost:
        lines.append(
            f"Some files are lost: there's no intact copy of {count(counts.lost, 'chunk')}. To list the files, run: "
            f"{format_command('admin check')}"
        )
    if counts.unreachable:
        lines.append(
            f"Some files can't be read or repaired until an offline node returns, because it has the only copies of "
            f"{count(counts.unreachable, 'chunk')}."
        )
    if repairable := counts.missing - counts.unreachable:
        lines.append(
            f"Copies of {count(repairable, 'chunk')} are missing. They'll be restored once enough nodes are online "
            "and have space."
        )
    return lines


def describe_copies(counts: pb.ChunkCounts) -> str:
    instead = f" instead of {counts.copies_promised}" if counts.copies_wanted < counts.copies_promised else ""
    return f"{counts.copies_wanted} per chunk{instead}, {counts.write_quorum} required per write"


def describe_repair(counts: pb.ChunkCounts) -> str:
    if not counts.copies_missing:
        return "nothing to repair"
    missing = f"{counts.copies_missing:,} " + ("copy" if counts.copies_missing == 1 else "copies")
    speed_text = f" at {charts.format_speed(counts.repair_bytes_s)}" if counts.repair_bytes_s > 0 else ""
    return (
        f"{missing}, {format_size(counts.bytes_missing)}{speed_text}, "
        f"{charts.format_time_left(counts.repair_seconds_left)}"
    )


def describe_encryption(status: pb.SystemStatusResponse) -> str:
    """Describe the state of encryption at rest. `unsealed` is the number of chunks stored unencrypted."""
    left = status.chunks.unsealed
    size = format_size(status.chunks.bytes_unsealed)
    if not status.encrypts:
        return f"off: {size} stored unencrypted" if left else "off for new data"
    if not left:
        return "all data"
    done = format_percent(status.total_chunks - left, status.total_chunks)
    return f"encrypting existing data: {done}, {size} left"


def describe_nodes(status: pb.SystemStatusResponse) -> str:
    offline = status.total_nodes - status.online_nodes
    nodes = f"{status.online_nodes} online" + (f", {offline} offline" if offline else "")
    failed_disks = count_failed_disks(status)
    return f"{nodes} ({count(failed_disks, 'disk')} missing or failed)" if failed_disks else nodes


def count_failed_disks(status: pb.SystemStatusResponse) -> int:
    return sum(NodeDiskFailed.code in (warning.coded.code, warning.diagnosis.code) for warning in status.concerns)


def describe_users(status: pb.SystemStatusResponse) -> str:
    disabled = f" ({status.disabled_users:,} disabled)" if status.disabled_users else ""
    return f"{count(status.total_users, 'user')}{disabled}, {count(status.sessions, 'session')}"


def describe_content(status: pb.SystemStatusResponse) -> str:
    return f"{count(status.total_files, 'file')}, {status.uploads:,} uploading"


def describe_payments(status: pb.SystemStatusResponse) -> str:
    """Describe today's payments, most important part first, because narrow terminals truncate the line."""
    today = status.payments_today
    kinds = [f"{today[state]:,} {state}" for state in PaymentState if today.get(state)]
    summary = f"{sum(today.values()):,} today"
    if status.revenue_today_xaf or (kinds and not status.test_sales_today):
        summary += f", {format_money(status.revenue_today_xaf, status.currency)}"
    if status.test_sales_today:
        summary += f", {format_money(status.test_sales_today, status.currency)} in test sales"
    waiting = status.payments_attention
    verb = "needs" if waiting == 1 else "need"
    attention_text = f"; {waiting:,} {verb} attention" if waiting else ""
    return summary + attention_text + (f" ({', '.join(kinds)})" if kinds else "")


def upload_speeds(status: pb.SystemStatusResponse) -> list[float]:
    """Return the total upload speeds over the last few minutes, in bytes per second, newest last."""
    return [*(sample.up_bytes_s for sample in status.speeds), status.up_bytes_s]


def download_speeds(status: pb.SystemStatusResponse) -> list[float]:
    """Return the total download speeds over the last few minutes, in bytes per second, newest last."""
    return [*(sample.down_bytes_s for sample in status.speeds), status.down_bytes_s]


def describe_speed_period(status: pb.SystemStatusResponse) -> str:
    """Describe the period that the speed graphs cover, or return "" if there's no data yet."""
    seconds = sum(sample.span_s for sample in status.speeds)
    return f"last {charts.format_duration(seconds)}" if seconds else ""
