"""Define the tables that record backups of the metadata.

A backup is useful only while the chunks that it refers to still exist. So a row in `Backup` pins those chunks against
early deletion. `NodeBackup` lists the moments that the nodes keep restorable.
"""

from __future__ import annotations

from peewee import (
    AutoField,
    BigIntegerField,
    BooleanField,
    CompositeKey,
    IntegerField,
    TextField,
)

from cloudgrpc.meta.models import Table


class Backup(Table):
    """A backup of the metadata. For the grace period, even full nodes keep the chunks that it refers to."""

    backup_id = TextField(primary_key=True)
    # The backup's snapshot was taken between these two times. `made_at` is null until the backup is written.
    began_at = BigIntegerField()
    made_at = BigIntegerField(null=True)
    # Full nodes need not keep this backup's chunks, because a later one lies on the nodes or only an export reads it.
    is_yielding = BooleanField(default=False)
    # A copy of one of the backup's chunks was deleted before the end of the grace period.
    is_broken = BooleanField(default=False)


class NodeBackup(Table):
    """A moment that can be restored from the nodes, or an attempt at one."""

    # `core.database.node_backups` defines the form of the name.
    name = TextField(primary_key=True)
    began_at = BigIntegerField()
    # `core.database.retention` explains the number. An attempt has null.
    number = IntegerField(null=True)
    # This is the ID of the row in `Backup` that pins the chunks, until the grace period ends.
    hold_id = TextField(default="")
    # These nodes each hold the whole backup. Commas separate their IDs.
    node_ids = TextField(default="")
    # At least one of those nodes runs on another machine than the gateway.
    is_elsewhere = BooleanField(default=False)
    # This text says why the backup was not finished, or why it cannot be restored.
    failure = TextField(default="")
    # The moment has a whole backup of its own. Otherwise the change log leads to it from an earlier one.
    is_base = BooleanField(default=True)
    # The whole backup was made between these positions of the log. Another moment has only the second.
    log_start = TextField(default="")
    log_end = TextField(default="")
    # This is the fingerprint of the key that has sealed the backup.
    key_id = TextField(default="")
    # Something that the backup holds was first deleted permanently at this time.
    erased_at = BigIntegerField(null=True)


class ChangeMark(Table):
    """A row of another table that has changed since the last segment of the change log. Triggers write these."""

    mark_id = AutoField()
    table_name = TextField()
    # A mark that is not urgent causes no segment, but travels along with the next one.
    is_urgent = BooleanField()
    # These hold the columns of the row's primary key, as text.
    key_1 = TextField()
    key_2 = TextField(null=True)
    key_3 = TextField(null=True)
    key_4 = TextField(null=True)


class ChangeLog(Table):
    """How far the change log on the nodes has come. There is one row."""

    log_id = IntegerField(primary_key=True, default=1)
    # This database began its series at this time, and with this name. Lesser names are from before a restore.
    created_at = BigIntegerField()
    first_name = TextField(default="")
    # This is the greatest name that a backup or a position was given.
    last_name = TextField(default="")
    # This is a digest of the triggers and the schema, or "" while changes are not marked.
    triggers_id = TextField(default="")
    # The unbroken chain leads from the first of these positions to the second. Both are "" while there is none.
    chain_start = TextField(default="")
    position = TextField(default="")
    # The snapshot of the last segment was taken at this time.
    position_at = BigIntegerField(default=0)
    # This JSON object says for each node from which position on it has every segment.
    takers = TextField(default="{}")
    # A gateway found unsent changes at this time. It is null once they are on the nodes.
    behind_since_at = BigIntegerField(null=True)
    # This says why they could not be sent.
    failure = TextField(default="")
    # The last trial of a restore began at this time.
    tried_at = BigIntegerField(null=True)
    # A `core.database.timelines.History` as JSON, or "" if no name was given since the upgrade from 0.6.0 or earlier.
    history = TextField(default="")


class AbandonedTimeline(Table):
    """A timeline on the nodes with changes that this database lacks."""

    position = TextField(primary_key=True)
    # Its last `core.database.timelines.LogPoint` as JSON.
    point = TextField()
    generation = BigIntegerField()
    # The name of its newest restore point, or "" if none of its changes can be restored.
    restore_name = TextField()
    # The time of its last change.
    made_at = BigIntegerField()
    # The database has its payments and revocations up to this time, which is 0 if unknown.
    replayed_until_at = BigIntegerField()
    is_replayed = BooleanField(default=False)
    # Admins are warned about it. They aren't if they left it by restoring an earlier point.
    is_reported = BooleanField()
    # Null while the server is read-only.
    expires_at = BigIntegerField(null=True)
    # The row in `Backup` that protects its chunks on full nodes.
    hold_id = TextField(default="")


class Revocation(Table):
    """When the access of a link, key, account or the like was last ended or changed. It outlives its subject."""

    # The subject's ID. For a takedown it is that of the link, for a block list that of its account, and for an
    # invitation its address. `links.withdrawals` defines the subject for a linked or shared file.
    subject = TextField()
    # One of `core.database.revocations.Kind`.
    kind = TextField()
    recorded_at = BigIntegerField(index=True)

    class Meta:
        primary_key = CompositeKey("subject", "kind")
