"""Define the tables of nodes and their certificates."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    IntegerField,
    TextField,
)

from cloudgrpc.meta.models import Table


class Invite(Table):
    """A join code, with which one machine can join the cluster once, as the node `node_id`."""

    # Only the digest of the code's secret is stored.
    digest = TextField(primary_key=True)
    node_id = TextField(index=True)
    created_by = TextField()
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    # This is the digest of the public key of the machine that joined. Only that machine may use the code again.
    used_by = TextField(default="")
    # The node takes this limit on its capacity over when it registers. 0 means no limit.
    limit_bytes = BigIntegerField(default=0)


class Certificate(Table):
    """A certificate that the cluster's authority signed for a node."""

    # The serial number is written in hexadecimal.
    serial = TextField(primary_key=True)
    node_id = TextField()
    # This is the ID of the authority that signed the certificate.
    authority = TextField()
    issued_at = BigIntegerField()
    # The migration also indexes this column for revoked certificates alone.
    expires_at = BigIntegerField(index=True)
    revoked_at = BigIntegerField(null=True)

    class Meta:
        indexes = ((("node_id", "issued_at"), False),)


class RemovedNode(Table):
    """The data folder of a node that an operator removed. A node with this folder can never join again."""

    instance_id = TextField(primary_key=True)
    node_id = TextField()
    removed_at = BigIntegerField()


class Node(Table):
    """A storage node, with the values that it reported last, and the state of its maintenance."""

    node_id = TextField(primary_key=True)
    # This is the ID of the node's data folder. It can change only while the node is offline.
    instance_id = TextField()
    host = TextField()
    port = IntegerField()
    # The capacity is `offered_bytes`, but at most `limit_bytes`.
    capacity_bytes = BigIntegerField()
    used_bytes = BigIntegerField()
    chunk_count = IntegerField()
    cpu_cores = IntegerField()
    # A node is online while it sends heartbeats and is not unreachable.
    is_online = BooleanField()
    is_read_only = BooleanField(default=False)
    registered_at = BigIntegerField()
    last_heartbeat_at = BigIntegerField()
    # This is null while the node is online.
    offline_since_at = BigIntegerField(null=True)
    # The last complete inventory, which compares the node's files with its recorded copies, began at this moment.
    inventory_at = BigIntegerField(null=True)
    # Garbage collection stops on a node with too many unknown files, because the database may be the wrong one.
    is_collecting = BooleanField(default=True)
    # The zone is "" if the node's machine is its zone.
    zone = TextField(default="")
    # `core.nodes.problems.dump` writes the reason.
    read_only_reason = TextField(default="")
    # The address is "" if the node serves no metrics.
    metrics_address = TextField(default="")
    # The way is "inbound" or "tunnel", as found when the node registered. Each gateway may later choose the other one.
    way = TextField(default="inbound")
    # The node's drain began at this moment. It is null if the node is not being drained.
    draining_at = BigIntegerField(null=True)

    # The running scrub has read the chunks up to this ID.
    scrub_after = TextField(default="")
    # This is null while no scrub is running.
    scrub_began_at = BigIntegerField(null=True)
    # The last complete scrub ended at this moment.
    scrubbed_at = BigIntegerField(null=True)
    # This is set if an operator requested the scrub, which then runs at full speed.
    scrub_asked_at = BigIntegerField(null=True)
    # The running scrub, or else the last one, found this many bad copies.
    scrub_bad = BigIntegerField(default=0)

    # The node last answered a probe of some gateway at this moment. It is moved forward when the node comes back
    # online, so that the node has time to answer.
    answered_at = BigIntegerField(default=0)
    # No gateway could read from the node. Only an answer to a probe ends this state, and a heartbeat does not.
    is_unreachable = BooleanField(default=False)
    # The nodes of one machine have the same value, which changes when the machine boots. It is "" if unknown.
    machine = TextField(default="")
    # The node itself reports this capacity.
    offered_bytes = BigIntegerField(default=0)
    # An operator has limited the capacity to this. 0 means no limit.
    limit_bytes = BigIntegerField(default=0)

    # `core.replication.scrub.Trust` explains `proofs`, `proofs_owed` and `proofs_lost`.
    proofs = BigIntegerField(default=0)
    proofs_owed = BigIntegerField(default=0)
    # At this moment the gateway last judged a proof, or found that the node has no copy to read back.
    proved_at = BigIntegerField(default=0)
    # The node's copies have not counted since this moment. It is null while the node is trusted.
    distrusted_at = BigIntegerField(null=True)

    # The version is "" for a node before 0.4.0.
    version = TextField(default="")
    # This is one of the states in `core.nodes.upgrades`.
    upgrade = TextField(default="")
    # The reason is set only while the upgrade has failed.
    upgrade_reason = TextField(default="")

    # The node last returned from a long absence at this moment, or never if it is 0. See `core.nodes.absences`.
    absence_ended_at = BigIntegerField(default=0)
    proofs_lost = BigIntegerField(default=0)
