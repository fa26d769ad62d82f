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

    digest = TextField(primary_key=True)  # digest of the code's secret
    node_id = TextField(index=True)
    created_by = TextField()
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    used_by = TextField(default="")  # digest of the joined machine's public key; only that machine may retry
    limit_bytes = BigIntegerField(default=0)  # moves to the node when it registers; 0 for none


class Certificate(Table):
    """A certificate that the cluster's authority signed for a node."""

    serial = TextField(primary_key=True)  # hexadecimal
    node_id = TextField()
    authority = TextField()  # ID of the authority that signed it
    issued_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)  # the migration adds a partial index for revoked certificates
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
    instance_id = TextField()  # ID of its data folder; it can change only while the node is offline
    host = TextField()
    port = IntegerField()
    capacity_bytes = BigIntegerField()  # offered_bytes, but at most limit_bytes
    used_bytes = BigIntegerField()
    chunk_count = IntegerField()
    cpu_cores = IntegerField()
    is_online = BooleanField()  # it sends heartbeats and is not unreachable, so its copies count
    is_read_only = BooleanField(default=False)
    registered_at = BigIntegerField()
    last_heartbeat_at = BigIntegerField()
    offline_since_at = BigIntegerField(null=True)  # null if online
    inventory_at = BigIntegerField(null=True)  # when the last complete comparison with its copies began
    is_collecting = BooleanField(default=True)  # false if too many of its files are unknown; then none is deleted
    zone = TextField(default="")  # "" if its machine is its zone
    read_only_reason = TextField(default="")  # as `core.nodes.problems.dump` writes it
    metrics_address = TextField(default="")  # "" if the node serves no metrics
    way = TextField(default="inbound")  # or "tunnel"; found when it registered, and each gateway may change its own
    draining_at = BigIntegerField(null=True)  # when its drain began; null if it is not being drained
    scrub_after = TextField(default="")  # the last chunk ID that the running scrub has read
    scrub_began_at = BigIntegerField(null=True)  # null if no scrub is running
    scrubbed_at = BigIntegerField(null=True)  # when the last complete scrub ended
    scrub_asked_at = BigIntegerField(null=True)  # set if an operator requested a scrub, which then runs at full speed
    scrub_bad = BigIntegerField(default=0)  # number of bad copies that the running or the last scrub found
    answered_at = BigIntegerField(default=0)  # when it last answered a probe of any gateway; a return moves it up
    is_unreachable = BooleanField(default=False)  # no gateway could read it; only an answer ends that, no heartbeat
    machine = TextField(default="")  # equal for the nodes of one machine, until it boots again; "" if unknown
    offered_bytes = BigIntegerField(default=0)  # the capacity that the node reports
    limit_bytes = BigIntegerField(default=0)  # set by an operator; 0 for none
    proofs = BigIntegerField(default=0)  # this and the next are explained by `core.replication.scrub.Trust`
    proofs_owed = BigIntegerField(default=0)
    proved_at = BigIntegerField(default=0)  # when the gateway last judged a copy, or found none to read back
    distrusted_at = BigIntegerField(null=True)  # since when its copies do not count; null if they do
    version = TextField(default="")  # "" before 0.4.0
    upgrade = TextField(default="")  # a state of `core.nodes.upgrades`
    upgrade_reason = TextField(default="")  # why it failed
