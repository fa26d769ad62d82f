"""Define the tables that track metadata backups and restores, and what a restore must not undo.

A backup is only useful while the chunks it references still exist, so each `Backup` row protects those chunks from
early deletion. `NodeBackup` lists the restore points stored on the nodes.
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

from cloudgrpc.gateway.meta.models import Table


class Backup(Table):
    """A metadata backup. Even full nodes keep the chunks it references for the grace period."""

    backup_id = TextField(primary_key=True)
    # The snapshot was taken between these two times. `made_at` is null until the backup has been written.
    began_at = BigIntegerField()
    made_at = BigIntegerField(null=True)
    # Whether full nodes may delete this backup's chunks, because the nodes have a later backup or this one is only used
    # by an export.
    is_yielding = BooleanField(default=False)
    # Whether a copy of one of the backup's chunks was deleted before the grace period ended.
    is_broken = BooleanField(default=False)


class NodeBackup(Table):
    """A restore point on the nodes, or an attempt to create one."""

    # See `core.backups.node_backups` for the name format.
    name = TextField(primary_key=True)
    began_at = BigIntegerField()
    # See `core.backups.retention` for the numbering. Null for an unfinished attempt.
    number = IntegerField(null=True)
    # The ID of the `Backup` row that protects the chunks until the grace period ends.
    hold_id = TextField(default="")
    # The comma-separated IDs of the nodes that have a complete copy of the backup.
    node_ids = TextField(default="")
    # Whether at least one of those nodes is on a different machine from the gateway.
    is_elsewhere = BooleanField(default=False)
    # The reason the backup didn't finish or can't be restored.
    failure = TextField(default="")
    # Whether this restore point has its own full backup. If not, it's reached by applying the change log to an earlier
    # one.
    is_base = BooleanField(default=True)
    # The log positions between which the full backup was made. Other restore points only have `log_end`.
    log_start = TextField(default="")
    log_end = TextField(default="")
    # The fingerprint of the key that encrypted the backup.
    key_id = TextField(default="")
    # The first time that any data in the backup was permanently deleted.
    erased_at = BigIntegerField(null=True)


class ChangeMark(Table):
    """Marks a row in another table as changed since the last change log segment. Written by triggers."""

    mark_id = AutoField()
    table_name = TextField()
    # A non-urgent mark doesn't trigger a segment, but is included in the next one.
    is_urgent = BooleanField()
    # The row's primary key values, as text.
    key_1 = TextField()
    key_2 = TextField(null=True)
    key_3 = TextField(null=True)
    key_4 = TextField(null=True)


class ChangeLog(Table):
    """The current state of the change log on the nodes. This table has a single row."""

    log_id = IntegerField(primary_key=True, default=1)
    # The start time and first name of this database's backup series. Names that sort lower are from before a restore.
    created_at = BigIntegerField()
    first_name = TextField(default="")
    # The highest name assigned to any backup or position.
    last_name = TextField(default="")
    # A digest of the triggers and the schema, or "" if changes aren't being tracked.
    triggers_id = TextField(default="")
    # The first and last positions of the unbroken chain. Both are "" if there is no chain.
    chain_start = TextField(default="")
    position = TextField(default="")
    # The time of the last segment's snapshot.
    position_at = BigIntegerField(default=0)
    # A JSON object that maps each node ID to the position from which that node has every segment.
    takers = TextField(default="{}")
    # When a gateway found unsent changes. Null once the changes are on the nodes.
    behind_since_at = BigIntegerField(null=True)
    # The reason the changes couldn't be sent.
    failure = TextField(default="")
    # When the last restore test started.
    tried_at = BigIntegerField(null=True)
    # When a restore test last passed.
    passed_at = BigIntegerField(null=True)
    # A `core.backups.timelines.History` as JSON, or "" until a name is assigned to a writer.
    history = TextField(default="")


class AbandonedTimeline(Table):
    """A timeline on the nodes that has changes missing from this database."""

    position = TextField(primary_key=True)
    # The timeline's last `core.backups.timelines.LogPoint`, as JSON.
    point = TextField()
    generation = BigIntegerField()
    # The name of the timeline's newest restore point, or "" if none of its changes can be restored.
    restore_name = TextField()
    # The time of the timeline's last change.
    made_at = BigIntegerField()
    # The time up to which the database has the timeline's payments and revocations, or 0 if unknown.
    replayed_until_at = BigIntegerField()
    is_replayed = BooleanField(default=False)
    # Whether admins are warned about the timeline. Only a guess until `OtherTimelines` has read its files.
    is_reported = BooleanField()
    # Null while the server is read-only. It doesn't apply while `is_kept` is set.
    expires_at = BigIntegerField(null=True)
    # The ID of the `Backup` row that protects the timeline's chunks on full nodes.
    hold_id = TextField(default="")
    # Whether the database had all the timeline's files when it was last read to its end.
    has_no_files_left = BooleanField(default=False)
    # Whether to set `is_reported` once the server accepts writes. Any earlier would ask the admin to choose again.
    is_reported_on_opening = BooleanField(default=False)
    # Whether the timeline's files are copied automatically. It stays until they all are, or an admin gives them up.
    is_kept = BooleanField(default=False)
    # How many of its files have been copied to Recovered folders.
    copied_count = BigIntegerField(default=0)


class SettledTimeline(Table):
    """An abandoned timeline whose files have been copied or let go.

    Backups include this table, because a later recovery finds the timeline again and mustn't copy those files.
    """

    # See `AbandonedTimeline` for both columns.
    position = TextField(primary_key=True)
    point = TextField()


class LastRestore(Table):
    """The last time this database was restored, or found to be behind the nodes. The table has at most one row."""

    restore_id = IntegerField(primary_key=True, default=1)
    # Unlike `Cluster.restored_at`, this is kept once the server accepts writes.
    restored_at = BigIntegerField()
    # Whether Campay's payment list was compared with the database while it was read-only.
    are_payments_compared = BooleanField(default=False)
    # Whether the admin chose a restore point although a later one was available.
    is_earlier_point = BooleanField(default=False)


class ReplayCount(Table):
    """How many things of one kind the replays of revocations have changed since the last restore."""

    # A name used in summaries. See `core.backups.revocations`.
    kind = TextField(primary_key=True)
    count = BigIntegerField()


class RecoveredVersion(Table):
    """A version on an abandoned timeline that was copied to this one.

    The row outlives the copy, so that a file that its owner then deletes permanently doesn't count as missing again.
    """

    version_id = TextField(primary_key=True)


class ErasedAccount(Table):
    """An account whose files must never be recovered from an abandoned timeline."""

    account_id = TextField(primary_key=True)
    # Identifies an owner who signed up on both timelines. Cleared when the events that name the address expire.
    email_hash = TextField()
    erased_at = BigIntegerField()


class Revocation(Table):
    """When access for a link, key, account or similar was last revoked or changed. Outlives its subject."""

    # The subject's ID: the link ID for a takedown or a linked file, the shared entry's ID for a shared file, the
    # account ID for a block list, the email address for an invitation, and its hash for an address that was given up.
    subject = TextField()
    # One of `core.backups.revocations.RevocationKind`.
    kind = TextField()
    # For a linked or shared file, the entry that was withdrawn (see `links.withdrawals`). Otherwise "".
    entry_id = TextField(default="")
    recorded_at = BigIntegerField(index=True)

    class Meta:
        primary_key = CompositeKey("subject", "kind", "entry_id")


class InvitationLimit(Table):
    """A limit on what one person gets from a folder's invitation links. See `links.invitation_limits`.

    It has no foreign keys, because it's replayed even if the restored backup lacks the folder or the account.
    """

    folder_id = TextField()
    # One of these two identifies the person, and the other is "". The hash is for someone who hadn't signed up yet.
    account_id = TextField()
    email_hash = TextField()
    # One of `links.invitation_limits.LimitKind`.
    kind = TextField()
    recorded_at = BigIntegerField(index=True)

    class Meta:
        primary_key = CompositeKey("folder_id", "account_id", "email_hash", "kind")


class RetiredShare(Table):
    """A share that ended because its member became the folder's owner. See `transferred_access.retire_shares`."""

    # The new owner, and the folder's ID in their drive.
    account_id = TextField()
    folder_id = TextField()
    share_id = TextField()
    recorded_at = BigIntegerField(index=True)

    class Meta:
        primary_key = CompositeKey("account_id", "folder_id", "share_id")


class TeamPlacement(Table):
    """Where a team's entry was last moved. See `team_placements`. It outlives the entry, so it has no foreign keys."""

    entry_id = TextField(primary_key=True)
    account_id = TextField()
    # The IDs from the team folder or Managers only down to the new folder, separated by spaces.
    folder_ids = TextField()
    recorded_at = BigIntegerField(index=True)

    class Meta:
        table_name = "team_placement"
