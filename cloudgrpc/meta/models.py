"""Define what all tables have in common. Each topic has its own in its `models`.

A column `…_at` is a UTC time in microseconds since 1970, taken from the database's clock (db.now). A column `…_bytes`
is a number of bytes. An ID is 32 random hexadecimal digits and is never reused. In the diagram, one row on the left of
`─<` has many rows on the right.

    account ─< session                (an entry is a folder or a file; each account has one tree of them)
    account ─< entry ─< version ─< extent >─ chunk ─< copy >─ node
    account ─< upload ─< upload_chunk ─< receipt >─ node            (an upload before its commit)
    entry ─< share                                  (another person's permission for the entry and its contents)
    node ─< stray                                   (a file on the node that is not recorded as a copy)
"""

from __future__ import annotations

import secrets
from typing import Any, TypeAlias

from peewee import (
    BigIntegerField,
    BooleanField,
    DatabaseProxy,
    Field,
    IntegerField,
    Model,
    TextField,
)

# The metadata database of this process. `db.open_database` connects it.
DATABASE = DatabaseProxy()

# New values by their columns, for an update that is put together in steps. mypy checks a key such as `Entry.name`.
Columns: TypeAlias = "dict[Field[Any], object]"


def new_id() -> str:
    return secrets.token_hex(16)


class Table(Model):
    class Meta:
        database = DATABASE
        legacy_table_names = False  # the table of UploadChunk is upload_chunk


def fields_of(table: type[Table]) -> list[Any]:
    """Return the fields of a table in the order in which a query selects them."""
    return list(table._meta.sorted_fields)  # noqa: SLF001 - peewee has no public attribute for it


class Cluster(Table):
    """The cluster to which this database belongs. There is one row. Nodes of other clusters are refused."""

    cluster_id = TextField(primary_key=True)
    created_at = BigIntegerField()
    last_event_number = BigIntegerField(default=0)  # the highest Event.number given so far
    repair_asked_at = BigIntegerField(default=0)  # repair does not wait for nodes that went offline before this
    # An upload with fewer copies leaves an AuditNote. The audit sets this; it is 0 in a small drive, which needs none.
    copies_expected = IntegerField(default=0)
    restored_at = BigIntegerField(null=True)  # when it was restored, or found lost; set while it is read-only
    backup_made_at = BigIntegerField(null=True)  # when the restored backup was made; null if there was no restore
    generation = BigIntegerField(default=0)  # grows whenever a restored drive is opened; the nodes keep a mark of it
    replaced_by = BigIntegerField(default=0)  # a later generation that was found on the nodes
    is_stopped = BooleanField(default=False)  # read-only, because the drive moves or was replaced
    last_backup = TextField(default="")  # the name of the backup that was made after it stopped
    fingerprint = TextField(default=new_id)  # each restore changes it, so that sync apps keep their newer files
    decoders = TextField(default="")  # the latest of `decoder.programs.fingerprint`, with spaces between them
    utc_offset_s = IntegerField(default=0)  # of [web], for the photos of accounts without a time zone
    last_entry_number = BigIntegerField(default=1)  # on PostgreSQL only a lower bound, because a sequence counts there
    skipped_receipt_number = BigIntegerField(default=0)  # new receipts count on from here after a restore
    sealing_since_at = BigIntegerField(null=True)  # set while old unencrypted data is being encrypted
    master_key_id = TextField(default="")  # every gateway must have this master key; "" before the first use of one
    digest_key_id = TextField(default="")  # the key with which the last started gateway digests codes and tokens


class Lease(Table):
    """The permission of a gateway to run a background job that only one gateway at a time should run.

    A lease is a hint, not a lock. The jobs must do no harm if two gateways run them at once.
    """

    name = TextField(primary_key=True)  # name of the job
    holder = TextField()
    until_at = BigIntegerField()  # afterwards any gateway may take the lease


class NamedLock(Table):
    """A row that exists only to be locked, see `named_locks`."""

    name = TextField(primary_key=True)
