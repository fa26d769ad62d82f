"""List the gateway's background tasks by name, each with the conditions under which it runs."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions import clock_watch
from cloudgrpc.actions.encryption.plain_data import Sealer
from cloudgrpc.actions.encryption.rewrapping import KeyRewrapping
from cloudgrpc.actions.events.trimming import Trimming
from cloudgrpc.actions.leases import LEASE, Leases, lease_us
from cloudgrpc.actions.monitoring import speeds
from cloudgrpc.actions.nodes.silent_nodes import SilentNodes
from cloudgrpc.actions.photos import scheduling, video_copies
from cloudgrpc.actions.strangers import meter
from cloudgrpc.actions.transfers import cache_upkeep
from cloudgrpc.actions.transfers.upload_expiry import UploadExpiry
from cloudgrpc.actions.upkeep import Task, Upkeep, periodic
from cloudgrpc.api.grpc import health
from cloudgrpc.core import jobs
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.meta.clock import liveness
from cloudgrpc.servers.data_folder import ON_TRIAL
from cloudgrpc.servers.gateway import upgrade_backups

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.actions.monitoring.alerts import Alerts
    from cloudgrpc.actions.upkeep import Step
    from cloudgrpc.servers.gateway.components import GatewayComponents


def build_upkeep(built: GatewayComponents) -> Upkeep:
    """Create the scheduler with this process's tasks.

    If a machine runs several processes, only the first receives heartbeats and runs maintenance. While an upgrade is
    still being tested, the database may be rolled back. During that time, maintenance only marks unresponsive nodes as
    offline, which changes nothing outside the database.
    """
    config = built.base.config
    database = built.base.database
    round_s = config.upkeep.round_s
    lease_names = [LEASE, built.sales.reconciler.lease, built.sales.restored.lease]
    leases = Leases(database, lease_names, round_s, on_gain=built.activity.wake)
    node_watch = periodic(SilentNodes(database, built.cluster.nodes, leases, round_s).round)

    tasks = _of_every_process(built)
    if config.gateway.number == 1 and (config.data_folder / ON_TRIAL).exists():
        tasks["node watch"] = node_watch
    elif config.gateway.number == 1:
        # These two tasks never go idle, so they also keep the leases renewed.
        tasks["node watch"] = replace(node_watch, lease=LEASE)
        tasks["alerts"] = periodic(partial(_alert, built.monitoring.alerts, leases))
        tasks |= _of_nodes(built) | _of_files(built) | _of_people(built) | _of_database(built)
    return Upkeep(tasks, built.activity, leases, round_s=round_s, paused=built.database.is_paused)


def _of_every_process(built: GatewayComponents) -> dict[str, Task]:
    config = built.base.config
    cluster = built.cluster
    previews = built.photos.scheduler
    round_s = config.upkeep.round_s
    renewal_s = min(round_s, config.cluster.heartbeat_s)
    return {
        "clock check": periodic(cluster.clock.check, min(round_s, clock_watch.LONGEST_ROUND_S), begins_with_pause=True),
        "liveness": periodic(built.save_liveness, liveness.SAVE_INTERVAL_S, begins_with_pause=True),
        "probes": periodic(partial(cluster.nodes.probe_round, round_s)),
        "ways": periodic(cluster.nodes.review_ways, config.cluster.heartbeat_s, begins_with_pause=True),
        "gateway list": periodic(partial(cluster.gateways.renew, lease_us(round_s)), renewal_s),
        "overload": periodic(partial(built.overload.renew_warning, lease_us(round_s)), renewal_s),
        "health": periodic(built.monitoring.health.beat, health.EVERY_S),
        "speeds": periodic(built.monitoring.speeds.round, speeds.EVERY_S, begins_with_pause=True),
        "link traffic": periodic(built.link_meter.store, meter.STORE_INTERVAL_S),
        "cache": periodic(built.transfers.cache_upkeep.trim, min(round_s, cache_upkeep.ROUND_S)),
        "cache sweep": Task(
            built.transfers.cache_upkeep.sweep,
            lease=None,
            is_pausable=False,
            interval_s=min(round_s, cache_upkeep.ROUND_S),
        ),
        "decoders": periodic(previews.resume_supported, scheduling.PROGRAMS_S),
        **_workers("previews", previews.workers(), scheduling.LOOK_S, jobs.PREVIEW, jobs.SIDE_FILE),
    }


def _of_nodes(built: GatewayComponents) -> dict[str, Task]:
    cluster = built.cluster
    manager = built.replication.manager
    collector = built.replication.garbage_collector
    scrub = built.replication.scrub
    return {
        "audit": Task(manager.audit.round, is_pausable=False, has_work=lambda: manager.audit.is_behind),
        # An offline node's replicas are repaired after a delay, and nothing changes in the database when that delay
        # ends.
        "replication": Task(manager.round, has_work=cluster.nodes.is_any_away, wanted=cluster.nodes.repair_wanted),
        "drained nodes": Task(manager.note_drained),
        "inventories": Task(collector.take_inventories, is_pausable=False, has_work=lambda: collector.is_behind),
        "garbage collection": Task(collector.collect),
        "reclaiming": Task(built.replication.reclaiming.relieve),
        "scrub": Task(scrub.round, has_work=scrub.is_behind),
        "proofs": Task(scrub.prove),
        "generation marks": Task(built.database.moving.look, is_pausable=False, has_work=cluster.nodes.is_any_away),
        "join codes": Task(cluster.joining.tidy, is_pausable=False),
        "certificate expiry": Task(cluster.certificate_expiry.tell, is_pausable=False),
    }


def _of_files(built: GatewayComponents) -> dict[str, Task]:
    drive = built.drive
    videos = built.photos.videos
    expiry = UploadExpiry(built.base.database, built.base.config.upkeep.upload_record_s)
    return {
        "expired uploads": Task(expiry.abandon_expired),
        "lapsed uploads": Task(expiry.end_lapsed),
        "checksums": Task(built.transfers.checksums.round, jobs=(jobs.DIGEST,)),
        "lost previews": Task(built.photos.previews.replace_lost),
        **_workers("video copies", videos.workers(), video_copies.POLL_INTERVAL_S, jobs.VIDEO_COPY),
        "impossible video copies": Task(videos.tidy),
        "jobs that were given up": Task(built.jobs.tidy),
        "old trash": Task(drive.trash.end_old),
        "rewinds": Task(drive.rewinds.round, jobs=(jobs.REWIND, jobs.MASS_CHANGE)),
        "old versions": Task(drive.versions.end_old),
        "extra versions": Task(drive.versions.drop_extra),
        "purged trash": Task(drive.trash.sweep, jobs=(jobs.DELETION,)),
        "large operations": Task(drive.large_operations.round, jobs=(jobs.COPY, jobs.CONTINUATION)),
        "expired shares": Task(drive.sharing.end_expired),
    }


def _of_people(built: GatewayComponents) -> dict[str, Task]:
    people = built.people
    sales = built.sales
    has_campay = built.base.external.campay is not None
    return {
        "shared quotas": Task(people.user_admin.follow_disks),
        "closed accounts": Task(people.own_account.tidy),
        "device backups": Task(people.access_keys.watch_backups),
        "notices": Task(people.notices.round, jobs=(jobs.MAIL,)),
        **({"sms": Task(people.notices.send_sms, jobs=(jobs.SMS,))} if built.base.config.sms.url else {}),
        "shop": Task(sales.shop.round),
        "unclaimed orders": Task(sales.claims.expire_orders),
        # These two tasks have their own leases, because the leader may not have a Campay account.
        sales.reconciler.lease: Task(
            sales.reconciler.look_due, lease=sales.reconciler.lease, is_pausable=False, may_rest=not has_campay
        ),
        sales.restored.lease: Task(sales.restored.catch_up, lease=sales.restored.lease, is_pausable=False),
    }


def _of_database(built: GatewayComponents) -> dict[str, Task]:
    config = built.base.config
    database = built.base.database
    timelines = built.database.timelines
    return {
        # Runs on every gateway, so that changes never have to wait for a dead gateway's lease.
        "change log": periodic(built.database.log_shipper.round),
        "timelines": Task(timelines.round, lease=None, is_pausable=False, wanted=timelines.replay_wanted),
        "backups": Task(built.database.node_backups.round),
        "backup copies": Task(built.database.log_keeper.round),
        "database damage": periodic(built.database.damage_watch.round),
        "upgrade backups": Task(partial(upgrade_backups.delete_expired, database, config.upkeep)),
        "old events": Task(built.monitoring.feed.tidy, is_pausable=False),
        "event trimming": Task(Trimming(database).round),
        "key rewrapping": Task(KeyRewrapping(database).round),
        "sealing": Task(Sealer(database, built.cluster.nodes, config, built.busy).round),
    }


def _workers(name: str, steps: Sequence[Step], interval_s: float, *kinds: jobs.JobKind) -> dict[str, Task]:
    """Return a numbered task for each queue worker. Jobs have their own leases, so all gateways take part."""
    return {
        f"{name} {number}": Task(step, lease=None, is_pausable=False, interval_s=interval_s, jobs=kinds)
        for number, step in enumerate(steps, start=1)
    }


async def _alert(alerts: Alerts, leases: Leases) -> None:
    try:
        if await leases.holds(LEASE):
            await alerts.round(None)
    except DatabaseUnavailable as error:
        # No gateway can hold the lease now, so they all report the failure.
        await alerts.round(error)
