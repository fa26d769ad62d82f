"""Define the table of access keys. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, BooleanField, CompositeKey, ForeignKeyField, TextField

from cloudgrpc.meta.models import Account, Table


class AccessKey(Table):
    """A program's permission to use a drive. An expired key stays, so that its owner sees why the program fails."""

    account_id: str
    key_id = TextField(primary_key=True)  # identifies the key in lists and events, but gives no access
    account = ForeignKeyField(Account, on_delete="CASCADE")
    digest = TextField(unique=True)  # keyed digest of the key
    name = TextField()
    folder_id = TextField()  # "" for the whole drive; the folder may have been deleted since
    is_read_only = BooleanField()
    is_for_backups = BooleanField(default=False)  # what it deletes or replaces is deleted permanently
    is_for_device = BooleanField(default=False)  # of a sync app; its first use clears `until_at`
    is_by_operator = BooleanField()
    created_at = BigIntegerField()
    until_at = BigIntegerField(null=True)  # null if the key does not expire
    last_used_at = BigIntegerField(null=True)
    peer = TextField(default="")  # of the last use, like `client`
    client = TextField(default="")

    class Meta:
        table_name = "access_key"
        indexes = ((("account", "name"), True),)


class DeletingKey(Table):
    """A key that has lately moved entries of a drive to the trash. The row outlives the key."""

    account_id: str
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)  # the owner of the drive
    key_id = TextField()
    device = TextField()  # the key's name, or the address of its holder if that is somebody else
    began_at = BigIntegerField(null=True)  # the first deletion that is not counted yet
    check_at = BigIntegerField()  # when upkeep counts
    since_at = BigIntegerField(null=True)  # the first deletion of which the owner was told; null if of none
    entry_count = BigIntegerField(default=0)  # this and the next: what was in the trash of those at the last count
    size_bytes = BigIntegerField(default=0)

    class Meta:
        table_name = "deleting_key"
        primary_key = CompositeKey("account", "key_id")
