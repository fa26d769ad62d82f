"""Production checks for disaster recovery: saved keys, a backup, a standby, and space to lose one node."""

from __future__ import annotations

from collections import defaultdict
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.admin.client import AdminClient, Kinds, Start
from cloudgrpc.admin.key import admin_key
from cloudgrpc.core.monitoring.concerns import SAVE_SECRETS, KeyUnsaved
from cloudgrpc.core.units import day
from cloudgrpc.doctor import checks_terms
from cloudgrpc.doctor.checks_ports import own_gateway
from cloudgrpc.doctor.findings import Finding, concern_to_translate, note, ok, wrong
from cloudgrpc.meta.database import inspection
from cloudgrpc.terminal.language import advice_of, listed, say, size_words, tr, trn
from cloudgrpc.trust.secret_files import kept
from cloudgrpc.trust.secrets import NAMES, is_generated
from cloudgrpc.trust.secrets_backup import last, saved_fingerprints, sealed_fingerprints

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# Allows for a nightly backup plus the time it takes to finish.
BACKUP_HOURS = 26

SPACE = "spare space"


def look_at_keys(config: Config) -> Iterator[Finding]:
    """Check that the recovery code or the latest recovery kit file covers all generated keys.

    Keys that the admin defined in the settings may not be in any recovery kit, so they only get a reminder.
    """
    backup = last(config)
    generated_names = {name for key, name in NAMES.items() if is_generated(config, key)}
    generated = [secret for secret in kept(config) if secret.name in generated_names and secret.fingerprints]
    saved = saved_fingerprints(config)
    unsaved_names = [secret.name for secret in generated if not saved.issuperset(secret.fingerprints)]

    if unsaved_names:
        yield wrong(
            "keys",
            tr("not backed up: {names}", names=", ".join(unsaved_names)),
            tr("Get a recovery code: {command}", command=SAVE_SECRETS),
        )
    elif sealed_fingerprints(config):
        yield ok("keys", tr("backed up on the nodes and protected by your recovery code"))
    elif generated:
        yield ok("keys", tr("backed up to {file} on {day}", file=backup.file, day=day(backup.made_at * 1_000_000)))

    configured_names = [name for name in NAMES.values() if name not in generated_names]
    if configured_names:
        words = tr(
            "`secrets backup` doesn't include these keys because they're defined in your settings: {names}",
            names=", ".join(configured_names),
        )
        yield note("keys", words, tr("Make sure you have a copy of these keys somewhere else."))


def look_at_replica(config: Config) -> Iterator[Finding]:
    if config.database.host:
        yield judge_standbys(*inspection.standbys(config.database))
    else:
        words = tr("SQLite has no replica, so if the disk fails, the server will be down until you recover it")
        advice = tr("Switch to PostgreSQL with a synchronous standby.")
        # An admin who has accepted fewer copies doesn't have a spare machine for a standby.
        yield note("replica", words, "" if config.cluster.accepted_copies else advice)


def judge_standbys(connected: int, is_synchronous: bool) -> Finding:
    """Assess PostgreSQL replication from the number of connected standbys and whether commits wait for one.

    Having no standby is only a note, because a hosting provider may run one that the database server doesn't report.
    """
    if is_synchronous and connected:
        return ok("replica", tr("synchronous replication is on; standbys connected: {connected}", connected=connected))
    if is_synchronous:
        return wrong(
            "replica",
            tr("synchronous replication is on but no standby is connected, so commits will wait until one connects"),
            tr("Start the standby."),
        )
    if connected:
        words = tr("synchronous replication is off, so committed changes could be lost in a failover")
        return wrong("replica", words, tr("Set synchronous_standby_names, and set synchronous_commit = on."))
    return note(
        "replica",
        tr("no standby is connected"),
        tr("Add a synchronous standby, unless your provider already runs one."),
    )


def look_at_cluster(config: Config) -> Iterator[Finding]:
    """Query the running gateway and check its warnings, spare space, latest backup and terms."""
    with own_gateway(config) as gateway:
        client = AdminClient(gateway, admin_key(config, may_ask=False))
        status = client.status()
        yield _health(status)
        # Full nodes reclaim the space used by deleted chunks, so those chunks don't count.
        copy_bytes = status.disk.live_bytes + status.disk.history_bytes
        accepts_fewer = config.cluster.accepted_copies > 0
        yield judge_space(client.nodes(), status.chunks.copies_promised, copy_bytes, accepts_fewer=accepts_fewer)
        yield _backup(client, status, config.upkeep.grace_s)
        is_selling = bool(config.campay.mode or client.places().places)
        yield from checks_terms.judge(client.site().settings, is_selling=is_selling)


def _health(status: pb.SystemStatusResponse) -> Finding:
    words = "; ".join(_message(each) for each in status.concerns if each.kind != KeyUnsaved.code)
    advice = tr("Resolve the warnings shown by: cloudgrpc admin --status")
    if status.chunks.lost or status.chunks.unreachable or not status.can_write or status.mode != "open":
        return wrong("cluster", words, advice)
    if words:
        return note("cluster", words, advice)
    return ok("cluster", tr("accepting files, with no warnings"))


def _message(warning: pb.Concern) -> str:
    concern = concern_to_translate(warning)
    return f"{say(concern)} {advice_of(concern)}".rstrip() if concern else warning.message


def judge_space(nodes: Sequence[pb.NodeInfo], copies: int, copy_bytes: int, *, accepts_fewer: bool = False) -> Finding:
    """Check whether all copies would still fit after losing the largest zone, so that repair could finish.

    `copies` is the number of copies of each chunk, and `copy_bytes` is the size of one copy of everything. A zone is a
    set of nodes that can fail together. If all nodes are in the same zone, the check assumes the loss of the largest
    node instead. Offline and draining nodes don't count. `accepts_fewer`: the admin has chosen to run without a spare
    node, so each remaining node only needs space for one copy.
    """
    if copies == 1:
        advice = tr(
            "Increase [cluster] replication_factor, unless every node uses storage that has its own redundancy."
        )
        return note(
            SPACE,
            tr("each chunk has only one copy, so losing a node means losing its chunks"),
            "" if accepts_fewer else advice,
        )
    staying = [node for node in nodes if not (node.offline_since or node.draining_since)]
    if len(staying) <= copies and accepts_fewer:
        words = tr(
            "there's no spare node (nodes online: {online}); if a node fails, its copies can't be recreated until you "
            "replace it",
            online=len(staying),
        )
        return note(SPACE, words)
    if len(staying) <= copies:
        words = trn(
            "you need {n} node to maintain {copies} copies if a node goes offline (nodes online: {online})",
            "you need {n} nodes to maintain {copies} copies if a node goes offline (nodes online: {online})",
            copies + 1,
            copies=copies,
            online=len(staying),
        )
        return wrong(SPACE, words, tr("Add a node."))
    return _judge_largest_loss(staying, copies, copy_bytes, accepts_fewer=accepts_fewer)


def _judge_largest_loss(
    staying: Sequence[pb.NodeInfo], copies: int, copy_bytes: int, *, accepts_fewer: bool
) -> Finding:
    # A node with `reason` set isn't accepting any more chunks.
    sizes = {node.node_id: node.storage_used if node.reason else node.storage_capacity for node in staying}
    zones = defaultdict[str, list[str]](list)
    has_zones = len({node.failure_zone for node in staying}) > 1
    for node in staying:
        zones[(has_zones and node.failure_zone) or node.node_id].append(node.node_id)
    gone = max(zones.values(), key=lambda node_ids: (sum(map(sizes.__getitem__, node_ids)), node_ids))
    largest = listed(gone)
    left = [size for node_id, size in sizes.items() if node_id not in gone]
    copies_left = min(copies, len(left)) if accepts_fewer else copies
    # However large a node is, it only stores one copy of each chunk.
    if (lacking := copy_bytes * copies_left - sum(min(size, copy_bytes) for size in left)) > 0:
        return wrong(
            SPACE,
            tr(
                "if you lost {name}, the remaining nodes would need another {size} to store all copies",
                name=largest,
                size=size_words(lacking),
            ),
            tr("Add a node."),
        )
    if copies_left < copies:
        return ok(
            SPACE,
            tr(
                "if you lost {name}, each remaining node would still have room for a full copy of your data",
                name=largest,
            ),
        )
    if len(gone) > 1:
        return ok(SPACE, tr("all copies would still fit without the largest zone ({name})", name=largest))
    return ok(SPACE, tr("all copies would still fit without the largest node ({name})", name=largest))


def _backup(client: AdminClient, status: pb.SystemStatusResponse, grace_s: float) -> Finding:
    """Check the age of the latest metadata backup, and whether it would survive the loss of this machine.

    Automatic backups are stored on the nodes, and `is_backup_elsewhere` means the latest is on a node on another
    machine. A backup to a file only leaves a "backup.made" event, so we don't know where that file is. `grace_s` is how
    long nodes keep deleted chunks.
    """
    # After the grace period, nodes may have deleted chunks that the backup refers to.
    hour = timedelta(hours=1)
    now = datetime.fromisoformat(status.asked_at)
    limit = min(BACKUP_HOURS * hour, timedelta(seconds=grace_s))
    on_nodes = now - datetime.fromisoformat(status.backup_made_at) if status.backup_made_at else limit
    if on_nodes < limit and status.is_backup_elsewhere:
        return ok(
            "backup",
            tr(
                "the latest backup is {hours} hours old and is stored on another machine",
                hours=f"{abs(on_nodes) / hour:.1f}",
            ),
        )
    events = client.events(Kinds(["backup.made"]), Start(since=(now - limit).isoformat()), stop_at_end=True)
    age = min([on_nodes, *(now - datetime.fromisoformat(event.timestamp) for event in events)])
    if age >= limit:
        return wrong(
            "backup",
            tr("no backups in the last {hours} hours", hours=f"{limit / hour:.3g}"),
            tr("Create a backup: cloudgrpc admin backups --now"),
        )
    words = tr(
        "the latest backup is {hours} hours old, but could be lost if this machine fails",
        hours=f"{abs(age) / hour:.1f}",
    )
    return note(
        "backup", words, tr("Add a node on another machine, or copy the file created by `admin backup` somewhere else.")
    )
