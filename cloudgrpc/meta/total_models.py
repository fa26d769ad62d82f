"""Define the table of a drive's totals. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, ForeignKeyField, TextField

from cloudgrpc.meta.models import Account, Table


class DriveTotal(Table):
    """A sum over a drive with its trash, for display only. `files.totals` explains who keeps it. Its kinds are:

    - entry: The files or the folders, with the root folder. The name is "file" or "folder".
    - type: The versions that count in the quota. The name is their MIME type.
    - month: The versions that are pictures or videos. The name is when they were taken, such as "2024-03".
    """

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    kind = TextField()
    name = TextField()
    item_count = BigIntegerField()
    size_bytes = BigIntegerField()  # only of a type, otherwise 0

    class Meta:
        table_name = "drive_total"
        primary_key = CompositeKey("account", "kind", "name")
