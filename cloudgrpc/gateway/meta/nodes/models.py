"""Database tables for nodes and their certificates."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    IntegerField,
    TextField,
)

from cloudgrpc.gateway.meta.models import Table


class Invite(Table):
    """A single-use join code that lets one machine join the cluster as the node `node_id`."""

    # Only the digest of the code's secret is stored.
    digest = TextField(primary_key=True)
    node_id = TextField(index=True)
    created_by = TextField()
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    # The public key digest of the machine that joined. Only that machine can use the code again.
    used_by = TextField(default="")
    # The capacity limit applied to the node when it registers. 0 means no limit.
    limit_bytes = BigIntegerField(default=0)


class Certificate(Table):
    """A node certificate signed by the cluster's certificate authority (CA)."""

    # The serial number, in hexadecimal.
    serial = TextField(primary_key=True)
    node_id = TextField()
    # The ID of the CA that signed the certificate.
    authority = TextField()
    issued_at = BigIntegerField()
    # The migration also creates a partial index on this column for revoked certificates.
    expires_at = BigIntegerField(index=True)
    revoked_at = BigIntegerField(null=True)

    class Meta:
        indexes = ((("node_id", "issued_at"), False),)


class RemovedNode(Table):
    """The data folder of a node that an admin removed. It can only rejoin if an admin readmits it."""

    instance_id = TextField(primary_key=True)
    node_id = TextField()
    removed_at = BigIntegerField()
    is_readmitted = BooleanField(default=False)


class Node(Table):
    """A storage node, with its most recently reported values and its maintenance state."""

    node_id = TextField(primary_key=True)
    # The ID of the node's data folder. It can only change while the node is offline.
    instance_id = TextField()
    host = TextField()
    port = IntegerField()
    # `offered_bytes`, capped at `limit_bytes`.
    capacity_bytes = BigIntegerField()
    used_bytes = BigIntegerField()
    chunk_count = IntegerField()
    cpu_cores = IntegerField()
    # True while the node is sending heartbeats and isn't marked as unreachable.
    is_online = BooleanField()
    is_read_only = BooleanField(default=False)
    registered_at = BigIntegerField()
    last_heartbeat_at = BigIntegerField()
    # Null while the node is online.
    offline_since_at = BigIntegerField(null=True)
    # When the last complete inventory started. An inventory compares the node's files with its recorded copies.
    inventory_at = BigIntegerField(null=True)
    # Garbage collection is paused on a node with too many unknown files, in case this is the wrong database.
    is_collecting = BooleanField(default=True)
    # Empty if the node's machine serves as its zone.
    zone = TextField(default="")
    # Serialised by `core.nodes.problems.dump`.
    read_only_reason = TextField(default="")
    # Empty if the node doesn't serve metrics.
    metrics_address = TextField(default="")
    # "inbound" or "tunnel", as detected when the node registered. Each gateway may later switch to the other.
    way = TextField(default="inbound")
    # When draining started, or null if the node isn't being drained.
    draining_at = BigIntegerField(null=True)

    # The ID of the last chunk read by the current scrub.
    scrub_after = TextField(default="")
    # Null if no scrub is running.
    scrub_began_at = BigIntegerField(null=True)
    # When the last complete scrub finished.
    scrubbed_at = BigIntegerField(null=True)
    # Set if an admin requested the scrub, in which case it runs at full speed.
    scrub_asked_at = BigIntegerField(null=True)
    # The number of bad copies found by the current scrub, or by the last one if none is running.
    scrub_bad = BigIntegerField(default=0)

    # When the node last responded to a probe from any gateway. Moved forward when the node comes back online, to give
    # it time to respond.
    answered_at = BigIntegerField(default=0)
    # True if no gateway could read from the node. Cleared only by a probe response, not by a heartbeat.
    is_unreachable = BooleanField(default=False)
    # An ID shared by all nodes on one machine, which changes on every boot. Empty if unknown.
    machine = TextField(default="")
    # The capacity reported by the node.
    offered_bytes = BigIntegerField(default=0)
    # The capacity that the node was started with, or 0. It offers less if other files fill its disk.
    given_bytes = BigIntegerField(default=0)
    # The capacity limit set by an admin. 0 means no limit.
    limit_bytes = BigIntegerField(default=0)

    # `core.replication.scrub.NodeProofHistory` explains `proofs`, `proofs_owed` and `proofs_lost`.
    proofs = BigIntegerField(default=0)
    proofs_owed = BigIntegerField(default=0)
    # When the gateway last checked a proof, or found that the node had no copy to read back.
    proved_at = BigIntegerField(default=0)
    # When the node was distrusted and its copies stopped counting. Null while the node is trusted.
    distrusted_at = BigIntegerField(null=True)

    # Empty if the node doesn't report one.
    version = TextField(default="")
    # One of the states in `core.nodes.upgrades`.
    upgrade = TextField(default="")
    # Only set while the upgrade is in the failed state.
    upgrade_reason = TextField(default="")

    # When the node last returned from a long absence, or 0 if it never has. See `core.nodes.absences`.
    absence_ended_at = BigIntegerField(default=0)
    proofs_lost = BigIntegerField(default=0)

    # When an inventory was requested ahead of schedule. Null once one that started after that time has finished.
    inventory_asked_at = BigIntegerField(null=True)
    # The last two processes that used this data folder. See `node_processes`.
    process_id = TextField(default="")
    former_process_id = TextField(default="")
    # When two processes were last seen using this data folder at the same time.
    duplicate_seen_at = BigIntegerField(null=True)
