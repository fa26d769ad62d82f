"""Define the tables of WebDAV."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    ForeignKeyField,
    TextField,
)

from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import Table


class DavLock(Table):
    """A client's lock on a path. An expired one has no effect, and the next lock in its drive deletes it."""

    token = TextField(primary_key=True)
    # This account owns the drive.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # This account took the lock.
    holder_id = TextField()
    # The path has the form of `core.webdav.locks.lock_path`.
    path = TextField()
    is_exclusive = BooleanField()
    is_deep = BooleanField()
    owner_xml = TextField()
    until_at = BigIntegerField()


class DavProperties(Table):
    """The dead properties of an entry: those that clients store and the gateway does not interpret."""

    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    # This JSON object holds the XML element of each property, by its "{namespace}name".
    content = TextField()
