"""Database tables for WebDAV."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    CompositeKey,
    ForeignKeyField,
    TextField,
)

from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import Table


class DavLock(Table):
    """A client's lock on a path. Expired locks have no effect, and are deleted when the drive gets its next lock."""

    token = TextField(primary_key=True)
    # The drive's owner.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The account that took the lock.
    holder_id = TextField()
    # In the format returned by `core.webdav.locks.lock_path`.
    path = TextField()
    is_exclusive = BooleanField()
    is_deep = BooleanField()
    owner_xml = TextField()
    until_at = BigIntegerField()


class DavProperties(Table):
    """An entry's dead properties, which clients store and the gateway doesn't interpret."""

    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    # A JSON object that maps each property's "{namespace}name" to its XML element.
    content = TextField()


class FailedUpload(Table):
    """An access key's failed upload to an existing entry. The next failure deletes any expired rows."""

    key_id = TextField()
    entry_id = TextField()
    until_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("key_id", "entry_id")
