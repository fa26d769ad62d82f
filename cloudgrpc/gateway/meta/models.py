"""Definitions shared by all tables. Each topic defines its own tables in its `models` module.

Columns ending in `_at` are UTC timestamps in microseconds since 1970, taken from the database clock (`db.now`). Columns
ending in `_bytes` are byte counts. IDs are 32 random hexadecimal digits and are never reused. In the diagram, `─<` is a
one-to-many relationship from left to right.

    account ─< session                (an entry is a folder or a file; each account has one tree of them)
    account ─< entry ─< version ─< extent >─ chunk ─< copy >─ node
    account ─< upload ─< upload_chunk ─< receipt >─ node            (an upload that isn't committed yet)
    entry ─< share                                  (another person's permission for the entry and its contents)
    node ─< stray                                   (a file on the node that isn't recorded as a copy)
"""

from __future__ import annotations

import secrets
from typing import Any

from peewee import (
    BigIntegerField,
    BooleanField,
    ColumnBase,
    DatabaseProxy,
    Field,
    IntegerField,
    Model,
    TextField,
    Tuple,
)

# This process's metadata database, initialised by `db.open_database`.
DATABASE = DatabaseProxy()

# New values keyed by column, for an update that's built up in steps. mypy can check keys such as `Entry.name`.
type Columns = dict[Field[Any], object]

# The number of rows per table that one step of a large operation changes.
ROWS_PER_STEP = 1000

ID_LENGTH = 32


def new_id(prefix: str = "") -> str:
    return prefix + secrets.token_hex((ID_LENGTH - len(prefix)) // 2)


def new_id_prefix() -> str:
    """Return a prefix for IDs that are inserted together, so that they share index pages. 112 bits stay random."""
    return secrets.token_hex(2)


def new_nearby_ids(prefix: str, count: int) -> list[str]:
    """Return IDs that share a prefix, but differ in the next four digits, because short IDs must stay distinct."""
    return [new_id(f"{prefix}{number:04x}") for number in secrets.SystemRandom().sample(range(1 << 16), count)]


class Table(Model):
    class Meta:
        database = DATABASE
        # Use snake_case table names, such as upload_chunk for UploadChunk.
        legacy_table_names = False


def get_fields(table: type[Table]) -> list[Any]:
    """Return a table's fields in the order that a query selects them."""
    return list(table._meta.sorted_fields)  # noqa: SLF001 - peewee has no public attribute for it


def get_primary_key(table: type[Table]) -> list[Any]:
    """Return the fields of a table's primary key."""
    meta: Any = table._meta  # noqa: SLF001 - peewee has no public attribute for it
    return list(meta.get_primary_keys())


def limit_condition(table: type[Table], condition: ColumnBase) -> Any:
    """Return a condition for at most `ROWS_PER_STEP` of the matching rows. UPDATE and DELETE have no portable LIMIT."""
    key = get_primary_key(table)
    return Tuple(*key).in_(table.select(*key).where(condition).limit(ROWS_PER_STEP))


class Cluster(Table):
    """A single row describing the cluster this database belongs to. Nodes from other clusters are rejected."""

    cluster_id = TextField(primary_key=True)
    created_at = BigIntegerField()
    # The highest `Event.number` assigned so far.
    last_event_number = BigIntegerField(default=0)
    # Repair does not wait for nodes that went offline before this time.
    repair_asked_at = BigIntegerField(default=0)
    # An upload that stores fewer copies of a chunk than this creates an `AuditNote`, so that the chunk is recounted
    # soon. Set by the audit. It's 0 in a small cluster, which doesn't need audit notes.
    copies_expected = IntegerField(default=0)
    # When the cluster was restored or found to be lost. Only set while the cluster is read-only.
    restored_at = BigIntegerField(null=True)
    # When the restored backup was created, or null if there hasn't been a restore.
    backup_made_at = BigIntegerField(null=True)
    # A counter that increases whenever a restored cluster is reopened. The nodes also keep a record of it.
    generation = BigIntegerField(default=0)
    # A later generation found on the nodes, or 0.
    replaced_by = BigIntegerField(default=0)
    # Whether the cluster is read-only because it's being moved or has been replaced.
    is_stopped = BooleanField(default=False)
    # The name of the backup created after the cluster was stopped.
    last_backup = TextField(default="")
    # A value that changes with every restore, so that sync apps keep their newer files.
    fingerprint = TextField(default=new_id)
    # The latest results of `decoder.programs.compute_fingerprint`, separated by spaces.
    decoders = TextField(default="")
    # The UTC offset of the time zone in [web]. Used to date photos in accounts that have no time zone.
    utc_offset_s = IntegerField(default=0)
    # The highest `Entry.entry_number` issued. On PostgreSQL it's only a lower bound, because entry numbers come from a
    # sequence there.
    last_entry_number = BigIntegerField(default=1)
    # The number from which receipt numbering continues after a restore.
    skipped_receipt_number = BigIntegerField(default=0)
    # Set while old unencrypted data is being encrypted.
    sealing_since_at = BigIntegerField(null=True)
    # The master key that every gateway must have, or "" if no master key has been used yet.
    master_key_id = TextField(default="")
    # The key that the most recently started gateway uses to hash codes and tokens.
    digest_key_id = TextField(default="")
    # The smallest node's capacity when this column was added. See `old_formats.shared_space.is_measured_quota`.
    smallest_node_bytes = BigIntegerField(default=0)
    # Whether the server is older than the stricter defaults for a reachable gateway's sign-up and link traffic.
    has_open_defaults = BooleanField(default=False)
    # The retention settings in effect (see `core.retention`), or null until a gateway has stored its own.
    keep_versions = BigIntegerField(null=True)
    trash_us = BigIntegerField(null=True)
    event_us = BigIntegerField(null=True)
    closed_account_us = BigIntegerField(null=True)
    grace_us = BigIntegerField(null=True)
    replication_factor = BigIntegerField(null=True)


class Lease(Table):
    """A gateway's permission to run a background job that should only run on one gateway at a time.

    A lease is a hint, not a lock, so the job must be safe for two gateways to run concurrently.
    """

    # The job's name.
    name = TextField(primary_key=True)
    holder = TextField()
    # After this time, any gateway may take the lease.
    until_at = BigIntegerField()


class NamedLock(Table):
    """A row that exists only to be locked. See `named_locks`."""

    name = TextField(primary_key=True)
