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
    Tuple,
)

# The metadata database of this process. `db.open_database` connects it.
DATABASE = DatabaseProxy()

# New values by their columns, for an update that is put together in steps. mypy checks a key such as `Entry.name`.
Columns: TypeAlias = "dict[Field[Any], object]"

# How many rows of a table one step of a large operation changes.
ROWS_PER_STEP = 1000


def new_id() -> str:
    return secrets.token_hex(16)


class Table(Model):
    class Meta:
        database = DATABASE
        # With this, the table of UploadChunk is named upload_chunk.
        legacy_table_names = False


def fields_of(table: type[Table]) -> list[Any]:
    """Return the fields of a table in the order in which a query selects them."""
    return list(table._meta.sorted_fields)  # noqa: SLF001 - peewee has no public attribute for it


def key_of(table: type[Table]) -> list[Any]:
    """Return the fields of a table's primary key."""
    meta: Any = table._meta  # noqa: SLF001 - peewee has no public attribute for it
    return list(meta.get_primary_keys())


def first_rows(table: type[Table], condition: Any) -> Any:
    """Return a condition for at most `ROWS_PER_STEP` of the matching rows. UPDATE and DELETE have no portable LIMIT."""
    key = key_of(table)
    return Tuple(*key).in_(table.select(*key).where(condition).limit(ROWS_PER_STEP))


class Cluster(Table):
    """The cluster to which this database belongs. There is one row. Nodes of other clusters are refused."""

    cluster_id = TextField(primary_key=True)
    created_at = BigIntegerField()
    # This is the highest `Event.number` that was assigned so far.
    last_event_number = BigIntegerField(default=0)
    # Repair does not wait for nodes that went offline before this time.
    repair_asked_at = BigIntegerField(default=0)
    # An upload with fewer copies leaves an AuditNote. The audit sets this; it is 0 in a small drive, which needs none.
    copies_expected = IntegerField(default=0)
    # The drive was restored, or found lost, at this time. The column is set only while the drive is read-only.
    restored_at = BigIntegerField(null=True)
    # The restored backup was made at this time. It is null if there was no restore.
    backup_made_at = BigIntegerField(null=True)
    # The generation grows whenever a restored drive is opened. The nodes keep a mark of it.
    generation = BigIntegerField(default=0)
    # This is a later generation that was found on the nodes, or 0.
    replaced_by = BigIntegerField(default=0)
    # The drive is read-only, because it moves or was replaced.
    is_stopped = BooleanField(default=False)
    # This names the backup that was made after the drive stopped.
    last_backup = TextField(default="")
    # Each restore changes the fingerprint, so that sync apps keep their newer files.
    fingerprint = TextField(default=new_id)
    # These are the latest results of `decoder.programs.fingerprint`, with spaces between them.
    decoders = TextField(default="")
    # This is the offset of the time zone in [web]. It dates the photos of accounts that have no time zone.
    utc_offset_s = IntegerField(default=0)
    # On PostgreSQL this is only a lower bound, because a sequence numbers the entries there.
    last_entry_number = BigIntegerField(default=1)
    # After a restore, new receipts count on from this number.
    skipped_receipt_number = BigIntegerField(default=0)
    # This is set while old unencrypted data is being encrypted.
    sealing_since_at = BigIntegerField(null=True)
    # Every gateway must have this master key. It is "" before the first use of a master key.
    master_key_id = TextField(default="")
    # The gateway that started last digests codes and tokens with this key.
    digest_key_id = TextField(default="")
    # The smallest node had this capacity under release 0.5.0. See `shared_quotas.is_measured_quota`.
    smallest_node_bytes = BigIntegerField(default=0)


class Lease(Table):
    """The permission of a gateway to run a background job that only one gateway at a time should run.

    A lease is a hint, not a lock. The jobs must do no harm if two gateways run them at once.
    """

    # This is the name of the job.
    name = TextField(primary_key=True)
    holder = TextField()
    # After this time, any gateway may take the lease.
    until_at = BigIntegerField()


class NamedLock(Table):
    """A row that exists only to be locked, see `named_locks`."""

    name = TextField(primary_key=True)
