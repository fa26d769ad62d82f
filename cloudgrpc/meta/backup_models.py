"""Define the table of what people have backed up from their phones. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, ForeignKeyField, TextField

from cloudgrpc.meta.models import Account, Table


class Original(Table):
    """A file of a device that was backed up. The row outlives the version, so that a deleted photo does not return."""

    account = ForeignKeyField(Account, on_delete="CASCADE")
    mark = TextField()  # keyed digest of what the device recognizes the file by
    size_bytes = BigIntegerField()
    digest = TextField()  # keyed digest of the digest of its content
    version_id = TextField()  # holds the file or a smaller copy of it; may no longer exist
    created_at = BigIntegerField()

    class Meta:
        table_name = "original"
        primary_key = CompositeKey("account", "mark")
        indexes = ((("account", "size_bytes"), False),)
