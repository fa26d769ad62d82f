"""Database tables for chunks, their copies and the chunk audit."""

from __future__ import annotations

from peewee import (
    SQL,
    BigIntegerField,
    BooleanField,
    Check,
    CompositeKey,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.gateway.meta.models import Table
from cloudgrpc.gateway.meta.nodes.models import Node


class Chunk(Table):
    """A stored piece of a file. It is kept while an extent refers to it, and for the grace period afterwards."""

    chunk_id = TextField(primary_key=True)
    # The stored size in bytes, including the tag if the chunk is encrypted.
    length = IntegerField()
    # The XXH3-128 hash of the stored bytes, in hexadecimal. It's "" for a chunk from an aborted upload, which may never
    # have sent the chunk.
    checksum = TextField()
    created_at = BigIntegerField()
    # The time since which no extent has referred to the chunk. Null while the chunk is referenced.
    unreferenced_at = BigIntegerField(null=True, index=True)
    # When a file last stopped using the chunk while another file still did. `unreferenced_at` is never earlier.
    released_at = BigIntegerField(null=True)
    # Whether the chunk is encrypted with the data key of its versions.
    is_sealed = BooleanField(default=False)
    # The bytes saved by compression. Only encrypted chunks of files up to 8 MiB are compressed.
    saved_bytes = IntegerField(default=0)
    # The account that an unreferenced chunk counts against, which is the one that last used it. Null for all other
    # chunks.
    account_id = TextField(null=True)


class Copy(Table):
    """A copy of one chunk on one node. It has one of three states:

    - good: The copy is readable and counts as a replica.
    - bad: The copy is missing or damaged, and repair will replace it.
    - doomed: The copy is marked for deletion, so it no longer counts and is never read.
    """

    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")
    node = ForeignKeyField(Node, on_delete="RESTRICT")
    state = TextField(constraints=[Check("state IN ('good', 'bad', 'doomed')")])
    created_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("chunk", "node")
        indexes = (
            (("node", "chunk"), False),
            # The migration creates this as a partial index that excludes good copies.
            (("state", "node"), False),
        )


# This must match the condition of the partial index on bad copies exactly, or SQLite won't use the index.
IS_BAD = Copy.state == SQL("'bad'")


class Stray(Table):
    """A file on a node that isn't recorded as a copy. Its grace period before deletion starts at `first_seen_at`.

    A stray is recorded when an inventory finds the file, or when an upload may have left it behind.
    """

    node = ForeignKeyField(Node, on_delete="CASCADE")
    # Not a foreign key, because the chunk usually doesn't exist.
    chunk_id = TextField(index=True)
    first_seen_at = BigIntegerField()
    # When the stray was marked for deletion, which happens after the grace period and a second check. The node must
    # then delete the file.
    doomed_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("node", "chunk_id")


class AuditRange(Table):
    """A range of chunk and entry IDs. Together, the ranges cover all IDs with no gaps."""

    # The previous range's `last_id`, or "" for the first range.
    after_id = TextField(primary_key=True)
    last_id = TextField()
    counted_at = BigIntegerField(index=True)


class TallyColumns(Table):
    """Columns for the fields of `core.replication.tally.ChunkTally`. See that class for their meaning."""

    chunks = BigIntegerField()
    size_bytes = BigIntegerField()
    previews = BigIntegerField()
    history_bytes = BigIntegerField()
    unsealed = BigIntegerField()
    bytes_unsealed = BigIntegerField()
    saved_bytes = BigIntegerField()
    deleted_bytes = BigIntegerField()
    files = BigIntegerField()


class RangeTally(TallyColumns):
    """Totals for the chunks in a range whose good copies are on the same set of nodes."""

    after_id = TextField()
    # The IDs of those nodes, sorted and comma-separated.
    holders = TextField()
    # The length of the shortest referenced chunk, or null if none of the chunks is referenced. Repair uses it to skip
    # ranges whose chunks don't fit on any node.
    shortest_bytes = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("after_id", "holders")
        # The migration creates this as a partial index that excludes rows with no referenced chunks.
        indexes = ((("holders", "after_id"), False),)


class TotalTally(TallyColumns):
    """The sum of all `RangeTally` rows with the same holders. Both tables are updated in the same transaction."""

    holders = TextField(primary_key=True)


class AuditNote(Table):
    """A marker that a chunk is under-replicated or its copies have changed, so that its range is recounted soon."""

    chunk_id = TextField()
    # A recount only deletes the notes that it read. This ID keeps it from deleting a later note for the same chunk.
    note_id = TextField()

    class Meta:
        primary_key = CompositeKey("chunk_id", "note_id")
