"""Define the tables that join the steps of a save. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, ForeignKeyField, TextField

from cloudgrpc.meta.models import Entry, Table


class VacatedName(Table):
    """A name from which an access key has deleted or moved a file. The key's next such step deletes its old rows."""

    entry_id: str
    folder_id = TextField()
    name_key = TextField()
    entry = ForeignKeyField(Entry, on_delete="CASCADE")  # the file that had the name
    key_id = TextField()
    vacated_at = BigIntegerField()
    successor_id = TextField(default="")  # the file that the key put at the name while the old one lived on elsewhere

    class Meta:
        table_name = "vacated_name"
        primary_key = CompositeKey("folder_id", "name_key")
        indexes = ((("key_id", "vacated_at"), False),)


class ScratchFile(Table):
    """A file that an access key created under a temporary name, or as a placeholder."""

    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    key_id = TextField()
    placeholder_id = TextField(default="")  # of its first version, if that only holds the name and nobody wrote it

    class Meta:
        table_name = "scratch_file"
