"""Convert the cluster's status, nodes and accounts to AdminService messages."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.base.deployment import SERVER_ROLES, SETUP_ROLES, detect_installation
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.grpc.admin import event_serializers
from cloudgrpc.gateway.api.grpc.services import credential_serializers, payment_serializers, serializers
from cloudgrpc.gateway.meta.accounts import waiting_time
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.core.monitoring.task_errors import TaskErrors
    from cloudgrpc.gateway.actions.monitoring.overview import ClusterStatus, NodeView
    from cloudgrpc.gateway.actions.monitoring.speeds import SpeedMonitor, TransferSpeed
    from cloudgrpc.gateway.meta.accounts.email_change import WaitingItems
    from cloudgrpc.gateway.meta.accounts.sessions import ActiveSession
    from cloudgrpc.gateway.meta.accounts.users import UserDetails, UserSummary

UNMEASURED = -1.0


def serialize_status(status: ClusterStatus, speeds: SpeedMonitor, started_at: int) -> pb.SystemStatusResponse:
    """Serialise the cluster's status. `started_at` is when this gateway started, in microseconds since 1970.

    `promised_bytes` is the sum of all quotas, including payments in progress, and `promisable_bytes` is the limit on
    that sum. `zone_safe_bytes` is how much file data fits with each copy in a different zone.
    """
    cluster_overview = status.figures
    revenue_today = cluster_overview.revenue_today.get(status.currency, 0)
    speed = speeds.now
    installation = detect_installation()
    return pb.SystemStatusResponse(
        success=True,
        installation=installation.kind,
        command_prefixes={role: installation.format_command(role) for role in (*SERVER_ROLES, *SETUP_ROLES)},
        global_capacity_bytes=cluster_overview.capacity_bytes,
        global_allocated_bytes=cluster_overview.allocated_bytes,
        global_used_bytes=cluster_overview.used_bytes,
        total_users=cluster_overview.users,
        total_nodes=len(status.nodes),
        online_nodes=sum(node.record.state.is_online for node in status.nodes),
        total_files=status.count.files,
        total_chunks=status.count.chunks,
        system_health=status.health,
        version=__version__,
        started_at=format_rfc3339(started_at),
        mode=status.mode,
        sessions=cluster_overview.sessions,
        uploads=cluster_overview.uploads,
        disabled_users=cluster_overview.disabled_users,
        chunks=_serialize_chunk_counts(status),
        up_bytes_s=speed.up,
        down_bytes_s=speed.down,
        speeds=map(_serialize_speed_sample, speeds.spans),
        payments_today=cluster_overview.payments_today,
        currency=status.currency,
        has_no_sales=status.has_no_sales,
        revenue_today=revenue_today,
        revenue_today_xaf=revenue_today,
        test_sales_today=cluster_overview.test_sales_today.get(status.currency, 0),
        payments_attention=cluster_overview.payments_attention,
        warnings=[warning.message for warning in status.warnings],
        concerns=map(_serialize_warning, status.warnings),
        task_errors=map(_serialize_task_errors, status.task_errors),
        day=[
            pb.TrafficSpan(began_at=format_rfc3339(start_s * 1_000_000), up_bytes=up, down_bytes=down)
            for start_s, (up, down) in speeds.day.items()
        ],
        can_write=status.can_write,
        encrypts=status.encrypts,
        promised_bytes=cluster_overview.promised_bytes,
        promisable_bytes=status.promisable_bytes,
        has_shared_space=status.has_shared_space,
        zone_safe_bytes=status.zone_safe_bytes,
        accepted_risk=status.accepted_risk or "",
        asked_at=format_rfc3339(cluster_overview.asked_at),
        last_event_id=cluster_overview.last_event_id,
        clock_unconfirmed=not cluster_overview.clock.is_confirmed,
        clock_finding=cluster_overview.clock.finding,
        database=status.database,
        backup_made_at=format_rfc3339(cluster_overview.backups.made_at or None),
        backup_lag_s=cluster_overview.backups.lag_us / 1e6,
        is_backup_elsewhere=cluster_overview.backups.is_elsewhere,
        disk=pb.DiskSpace(used_bytes=status.disk_used_bytes, saved_bytes=status.count.saved_bytes, **status.disk),
    )


def _serialize_task_errors(record: TaskErrors) -> pb.TaskErrors:
    return pb.TaskErrors(
        task=record.task,
        gateway=record.gateway,
        error_count=record.error_count,
        consecutive_errors=record.consecutive_errors,
        failing_since=format_rfc3339(record.failing_since if record.consecutive_errors else None),
        last_error=record.last_error.message,
        last_error_code=record.last_error.code,
        last_error_at=format_rfc3339(record.last_error_at),
    )


def _serialize_warning(warning: AdminWarning) -> pb.Concern:
    symptom = warning.symptom
    return pb.Concern(
        kind=symptom.kind,
        message=warning.message,
        node_id=warning.node_id,
        coded=pb.Coded(**symptom.serialize()),
        diagnosis=None if symptom is warning else pb.Coded(**warning.serialize()),
        gravity=warning.gravity,
        title=str(warning).rstrip(".:"),
        advice=warning.format_advice(Locale()),
    )


def serialize_node_info(node: NodeView) -> pb.NodeInfo:
    """Serialise a node for admins.

    `copies_left` counts the copies still to be moved off a draining node, and `copies_stuck` counts how many of them
    have no good copy anywhere. `way` is "inbound" or "tunnel". `earned` is the fraction of its share of chunks that the
    node has earned through its proofs, from 0 to 1. `offered_bytes` is the capacity that the node reports, and
    `limit_bytes` is the admin's limit on that capacity.
    """
    row = node.record.row
    health = node.health
    return pb.NodeInfo(
        node_id=row.node_id,
        host=row.host,
        port=row.port,
        storage_capacity=row.capacity_bytes,
        size_bytes=node.record.state.size_bytes,
        storage_used=row.used_bytes,
        status=node.status,
        last_heartbeat=format_rfc3339(node.record.state.last_heartbeat_at),
        last_answer=format_rfc3339(node.record.state.answered_at or None),
        chunk_count=row.chunk_count,
        health_score=health.score,
        zone=row.zone,
        reason=health.reason,
        problem=pb.Coded(**health.problem.serialize()) if health.problem else None,
        latency_ms=UNMEASURED if health.latency_s is None else health.latency_s * 1000,
        error_rate=health.error_rate,
        heartbeat_age_s=health.heartbeat_age_s,
        registered_at=format_rfc3339(row.registered_at),
        offline_since=format_rfc3339(row.offline_since_at),
        cpu_cores=row.cpu_cores,
        draining_since=format_rfc3339(row.draining_at),
        copies_left=node.copies_left,
        copies_stuck=node.record.copies_stuck if node.copies_left else 0,
        drain_copies_wanted=node.drain.copies_wanted,
        drain_copies_before=node.drain.copies_before,
        drain_bytes_short=node.drain.bytes_short,
        drain_seconds_left=node.drain_seconds_left,
        scrubbed_at=format_rfc3339(row.scrubbed_at),
        scrub_progress=node.scrub_progress,
        scrub_bad=row.scrub_bad,
        collecting=row.is_collecting,
        metrics_address=row.metrics_address,
        inventory_at=format_rfc3339(row.inventory_at),
        instance_id=row.instance_id,
        way=node.way,
        unreachable=health.is_unreachable,
        read_bytes_s=node.speeds[0],
        write_bytes_s=node.speeds[1],
        failure_zone=node.record.state.failure_zone,
        offered_bytes=row.offered_bytes,
        limit_bytes=row.limit_bytes,
        earned=node.earned,
        distrusted_since=format_rfc3339(row.distrusted_at),
        version=row.version,
        upgrade=row.upgrade,
        upgrade_reason=row.upgrade_reason,
    )


def serialize_user_info(user: UserSummary) -> pb.UserInfo:
    account = user.account
    is_paused = waiting_time.is_paused(account)
    return pb.UserInfo(
        user_id=account.account_id,
        email=account.email,
        name=account.full_name,
        storage_allocated=account.quota_bytes,
        storage_used=account.used_bytes,
        created_at=format_rfc3339(account.created_at),
        last_login=format_rfc3339(account.last_login_at),
        file_count=user.files,
        disabled_at=format_rfc3339(account.disabled_at),
        disabled_reason=account.disabled_reason,
        closes_at="" if is_paused else format_rfc3339(account.closes_at),
        is_removal_pending=account.is_removal_pending,
        is_deletion_paused=is_paused,
        reserved_bytes=account.reserved_bytes,
        sessions=user.sessions,
        change_token=user.change_token,
        paid_bytes=user.quota.paid_bytes,
        free_bytes=user.quota.free_bytes,
    )


def serialize_user_details(details: UserDetails) -> pb.UserDetailsResponse:
    return pb.UserDetailsResponse(
        success=True,
        user=serialize_user_info(details.user),
        files=map(serializers.serialize_file_entry, details.files),
        sessions=map(_serialize_session_info, details.sessions),
        payments=map(payment_serializers.serialize_admin_record, details.payments),
        events=map(event_serializers.serialize_event, details.events),
        trash_bytes=details.usage.trash_bytes,
        version_bytes=details.usage.version_bytes,
        folder_count=details.usage.total_folders,
        paid_sources=map(payment_serializers.serialize_storage_source, details.paid_sources),
        unredeemed_gifts=[
            pb.UnredeemedGift(
                purchase=payment_serializers.serialize_admin_record(gift.purchase), has_code=gift.has_code
            )
            for gift in details.unredeemed_gifts
        ],
        passkeys=map(credential_serializers.serialize_passkey, details.passkeys),
        oidc_link=credential_serializers.serialize_oidc_link(details.oidc_link) if details.oidc_link else None,
    )


def add_waiting_items(reply: pb.UserDetailsResponse, waiting: WaitingItems) -> None:
    reply.is_new_email_invited = waiting.is_invited
    reply.waiting_share_count = waiting.share_count
    for share in waiting.shares:
        reply.waiting_shares.add(owner_email=share.owner_email, path=share.path)


def _serialize_chunk_counts(status: ClusterStatus) -> pb.ChunkCounts:
    """Return the number of chunks in each replication state.

    `whole` chunks have all their copies, `missing` chunks have too few, and `lost` chunks have no good copy.
    `unreachable` counts the `missing` chunks whose good copies are all on offline nodes. `unsealed` chunks are
    unencrypted. `copies_promised` is the number of copies in a healthy cluster; it exceeds `copies_wanted` while there
    are too few nodes.
    """
    totals = status.count
    return pb.ChunkCounts(
        whole=totals.whole,
        missing=totals.missing,
        unreachable=totals.unreachable,
        lost=totals.lost,
        copies_missing=totals.copies_missing,
        bytes_missing=totals.bytes_missing,
        repair_seconds_left=status.repair_seconds_left,
        repair_bytes_s=status.repair_bytes_s,
        counted_at=format_rfc3339(totals.counted_at),
        copies_wanted=totals.copies_wanted,
        copies_promised=status.copies_promised,
        write_quorum=status.quorum,
        unsealed=totals.unsealed,
        bytes_unsealed=totals.bytes_unsealed,
    )


def _serialize_speed_sample(speed: TransferSpeed) -> pb.SpeedSample:
    return pb.SpeedSample(up_bytes_s=speed.up, down_bytes_s=speed.down, span_s=speed.span_s)


def _serialize_session_info(session: ActiveSession) -> pb.SessionInfo:
    return pb.SessionInfo(
        session_id=session.session_id,
        created_at=format_rfc3339(session.created_at),
        last_used_at=format_rfc3339(session.last_used_at),
        expires_at=format_rfc3339(session.expires_at),
        peer=session.host,
        client=session.client,
    )
