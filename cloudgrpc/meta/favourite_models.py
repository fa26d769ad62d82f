"""Define the table of favourites. `models` explains the conventions."""

from __future__ import annotations

from peewee import CompositeKey, ForeignKeyField

from cloudgrpc.meta.models import Account, Entry, Table


class Favourite(Table):
    """A person's mark on a file or folder, which only they see. It rests while they cannot reach the entry."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)  # who marked it, not always the owner
    entry = ForeignKeyField(Entry, on_delete="CASCADE")

    class Meta:
        table_name = "favourite"
        primary_key = CompositeKey("account", "entry")
