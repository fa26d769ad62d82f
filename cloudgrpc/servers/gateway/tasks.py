"""List the gateway's background tasks by name, each with the conditions under which it runs."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions import clock_monitor
from cloudgrpc.actions.encryption.plain_data import BackgroundEncryptor
from cloudgrpc.actions.encryption.rewrapping import KeyRewrapper
from cloudgrpc.actions.events.trimming import RecordTrimmer
from cloudgrpc.actions.leases import MAINTENANCE_LEASE, Leases, lease_us
from cloudgrpc.actions.maintenance import MaintenanceScheduler, MaintenanceTask, periodic
from cloudgrpc.actions.monitoring import speeds
from cloudgrpc.actions.nodes.failure_detector import FailureDetector
from cloudgrpc.actions.photos import scheduling, video_copies
from cloudgrpc.actions.transfers import cache_maintenance
from cloudgrpc.actions.transfers.upload_expiry import UploadExpiry
from cloudgrpc.actions.visitors import meter
from cloudgrpc.api.grpc import health
from cloudgrpc.core import jobs
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.meta.clock import liveness
from cloudgrpc.servers.data_folder import UPGRADE_TEST_MARKER
from cloudgrpc.servers.gateway import upgrade_backups

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.actions.maintenance import Step
    from cloudgrpc.actions.monitoring.alerts import AlertSender
    from cloudgrpc.servers.gateway.components import GatewayComponents


def build_maintenance(built: GatewayComponents) -> MaintenanceScheduler:
    """Create the scheduler with this process's tasks.

    If a machine runs several processes, only the first receives heartbeats and runs maintenance. While an upgrade is
    still being tested, the database may be rolled back. During that time, maintenance only marks unresponsive nodes as
    offline, which changes nothing outside the database.
    """
    config = built.base.config
    database = built.base.database
    round_s = config.upkeep.round_s
    lease_names = [MAINTENANCE_LEASE, built.sales.reconciler.lease, built.sales.restored.lease]
    leases = Leases(database, lease_names, round_s, on_gain=built.activity.wake)
    node_watch = periodic(FailureDetector(database, built.cluster.nodes, leases, round_s).run_once)

    tasks = _per_process_tasks(built)
    if config.gateway.number == 1 and (config.data_folder / UPGRADE_TEST_MARKER).exists():
        tasks["node watch"] = node_watch
    elif config.gateway.number == 1:
        # These two tasks never go idle, so they also keep the leases renewed.
        tasks["node watch"] = replace(node_watch, lease=MAINTENANCE_LEASE)
        tasks["alerts"] = periodic(partial(_run_alerts, built.monitoring.alerts, leases))
        tasks |= _node_tasks(built) | _file_tasks(built) | _account_tasks(built) | _database_tasks(built)
    return MaintenanceScheduler(tasks, built.activity, leases, round_s=round_s, paused=built.database.is_paused)


def _per_process_tasks(built: GatewayComponents) -> dict[str, MaintenanceTask]:
    config = built.base.config
    cluster = built.cluster
    previews = built.photos.scheduler
    round_s = config.upkeep.round_s
    renewal_s = min(round_s, config.cluster.heartbeat_s)
    return {
        "clock check": periodic(
            cluster.clock.check, min(round_s, clock_monitor.MAX_CHECK_INTERVAL_S), begins_with_pause=True
        ),
        "liveness": periodic(built.save_liveness, liveness.SAVE_INTERVAL_S, begins_with_pause=True),
        "probes": periodic(partial(cluster.nodes.run_probes, round_s)),
        "ways": periodic(cluster.nodes.review_routes, config.cluster.heartbeat_s, begins_with_pause=True),
        "gateway list": periodic(partial(cluster.gateways.renew, lease_us(round_s)), renewal_s),
        "overload": periodic(partial(built.overload.renew_warning, lease_us(round_s)), renewal_s),
        "health": periodic(built.monitoring.health.update_statuses, health.INTERVAL_S),
        "speeds": periodic(built.monitoring.speeds.run_once, speeds.SAMPLE_INTERVAL_S, begins_with_pause=True),
        "link traffic": periodic(built.link_meter.store, meter.FLUSH_INTERVAL_S),
        "cache": periodic(built.transfers.cache_upkeep.trim, min(round_s, cache_maintenance.SWEEP_INTERVAL_S)),
        "cache sweep": MaintenanceTask(
            built.transfers.cache_upkeep.sweep,
            lease=None,
            is_pausable=False,
            interval_s=min(round_s, cache_maintenance.SWEEP_INTERVAL_S),
        ),
        "decoders": periodic(previews.resume_supported, scheduling.DECODER_CHECK_INTERVAL_S),
        **_worker_tasks("previews", previews.workers(), scheduling.POLL_INTERVAL_S, jobs.PREVIEW, jobs.SIDECAR),
    }


def _node_tasks(built: GatewayComponents) -> dict[str, MaintenanceTask]:
    cluster = built.cluster
    manager = built.replication.manager
    collector = built.replication.garbage_collector
    scrub = built.replication.scrub
    return {
        "audit": MaintenanceTask(manager.audit.run_once, is_pausable=False, has_work=lambda: manager.audit.is_behind),
        # An offline node's replicas are repaired after a delay. Nothing changes in the database when that delay ends,
        # so `has_work` keeps this task running while a node is absent.
        "replication": MaintenanceTask(
            manager.run_once, has_work=cluster.nodes.has_absent_nodes, wanted=cluster.nodes.repair_wanted
        ),
        "drained nodes": MaintenanceTask(manager.record_drained),
        "inventories": MaintenanceTask(
            collector.take_inventories, is_pausable=False, has_work=lambda: collector.is_behind
        ),
        "garbage collection": MaintenanceTask(collector.collect),
        "reclaiming": MaintenanceTask(built.replication.reclaiming.trim_full_nodes),
        "scrub": MaintenanceTask(scrub.run_once, has_work=scrub.is_behind),
        "proofs": MaintenanceTask(scrub.run_proofs),
        "generation marks": MaintenanceTask(
            built.database.moving.check_marks, is_pausable=False, has_work=cluster.nodes.has_absent_nodes
        ),
        "join codes": MaintenanceTask(cluster.joining.delete_expired, is_pausable=False),
        "certificate expiry": MaintenanceTask(cluster.certificate_expiry.record_warnings, is_pausable=False),
    }


def _file_tasks(built: GatewayComponents) -> dict[str, MaintenanceTask]:
    drive = built.drive
    videos = built.photos.videos
    expiry = UploadExpiry(built.base.database, built.base.config.upkeep.upload_record_s)
    return {
        "expired uploads": MaintenanceTask(expiry.abort_expired),
        "lapsed uploads": MaintenanceTask(expiry.clean_up_lapsed),
        "checksums": MaintenanceTask(built.transfers.checksums.verify_claims, jobs=(jobs.DIGEST,)),
        "lost previews": MaintenanceTask(built.photos.previews.regenerate_lost),
        **_worker_tasks("video copies", videos.workers(), video_copies.POLL_INTERVAL_S, jobs.VIDEO_COPY),
        "impossible video copies": MaintenanceTask(videos.drop_impossible_jobs),
        "jobs that were given up": MaintenanceTask(built.jobs.clean_up),
        "old trash": MaintenanceTask(drive.trash.delete_expired),
        "rewinds": MaintenanceTask(drive.rewinds.run_maintenance, jobs=(jobs.REWIND, jobs.MASS_CHANGE)),
        "old versions": MaintenanceTask(drive.versions.prune_excess),
        "extra versions": MaintenanceTask(drive.versions.drop_extra),
        "purged trash": MaintenanceTask(drive.trash.sweep, jobs=(jobs.DELETION,)),
        "large operations": MaintenanceTask(drive.large_operations.round, jobs=(jobs.COPY, jobs.CONTINUATION)),
        "expired shares": MaintenanceTask(drive.sharing.delete_expired),
    }


def _account_tasks(built: GatewayComponents) -> dict[str, MaintenanceTask]:
    people = built.people
    sales = built.sales
    has_campay = built.base.external.campay is not None
    return {
        "shared quotas": MaintenanceTask(people.user_admin.update_shared_quotas),
        "closed accounts": MaintenanceTask(people.own_account.clean_up),
        "device backups": MaintenanceTask(people.access_keys.watch_backups),
        "notices": MaintenanceTask(people.notices.send_emails, jobs=(jobs.EMAIL,)),
        **({"sms": MaintenanceTask(people.notices.send_sms, jobs=(jobs.SMS,))} if built.base.config.sms.url else {}),
        "shop": MaintenanceTask(sales.shop.run_maintenance),
        "unclaimed orders": MaintenanceTask(sales.claims.expire_orders),
        # These two tasks have their own leases, because the leader may not have a Campay account.
        sales.reconciler.lease: MaintenanceTask(
            sales.reconciler.poll_due, lease=sales.reconciler.lease, is_pausable=False, may_rest=not has_campay
        ),
        sales.restored.lease: MaintenanceTask(sales.restored.catch_up, lease=sales.restored.lease, is_pausable=False),
    }


def _database_tasks(built: GatewayComponents) -> dict[str, MaintenanceTask]:
    config = built.base.config
    database = built.base.database
    timelines = built.database.timelines
    return {
        # Runs on every gateway, so that changes never have to wait for a dead gateway's lease.
        "change log": periodic(built.database.log_shipper.run_once),
        "timelines": MaintenanceTask(timelines.run_once, lease=None, is_pausable=False, wanted=timelines.replay_wanted),
        "backups": MaintenanceTask(built.database.node_backups.run_once),
        "backup copies": MaintenanceTask(built.database.log_keeper.run_once),
        "database damage": periodic(built.database.damage_watch.run_once),
        "upgrade backups": MaintenanceTask(partial(upgrade_backups.delete_expired, database, config)),
        "old events": MaintenanceTask(built.monitoring.feed.clean_up, is_pausable=False),
        "event trimming": MaintenanceTask(RecordTrimmer(database).round),
        "key rewrapping": MaintenanceTask(KeyRewrapper(database).round),
        "sealing": MaintenanceTask(BackgroundEncryptor(database, built.cluster.nodes, config, built.busy).round),
    }


def _worker_tasks(
    name: str, steps: Sequence[Step], interval_s: float, *kinds: jobs.JobKind
) -> dict[str, MaintenanceTask]:
    """Return a numbered task for each queue worker. Jobs have their own leases, so all gateways take part."""
    return {
        f"{name} {number}": MaintenanceTask(step, lease=None, is_pausable=False, interval_s=interval_s, jobs=kinds)
        for number, step in enumerate(steps, start=1)
    }


async def _run_alerts(alerts: AlertSender, leases: Leases) -> None:
    try:
        if await leases.holds(MAINTENANCE_LEASE):
            await alerts.run_once(None)
    except DatabaseUnavailable as error:
        # No gateway can hold the lease now, so they all report the failure.
        await alerts.run_once(error)
