"""Define the tables of chunks, their copies and the chunk audit."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    Check,
    CompositeKey,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.meta.models import Table
from cloudgrpc.meta.nodes.models import Node


class Chunk(Table):
    """A stored piece of a file. It is kept while an extent refers to it, and for the grace period afterwards."""

    chunk_id = TextField(primary_key=True)
    # This counts the stored bytes, including the tag of an encrypted chunk.
    length = IntegerField()
    # This is the XXH3-128 of the stored bytes, in hexadecimal. It is "" for a chunk of an abandoned upload, which may
    # never have sent the chunk.
    checksum = TextField()
    created_at = BigIntegerField()
    # No extent has referred to the chunk since this moment. It is null while one does.
    unreferenced_at = BigIntegerField(null=True, index=True)
    # A sealed chunk is encrypted with the data key of its versions.
    is_sealed = BooleanField(default=False)
    # Compression has saved this much. Only an encrypted chunk of a file up to 8 MiB is compressed.
    saved_bytes = IntegerField(default=0)
    # An unreferenced chunk counts against the account that used it last. This is null for any other chunk.
    account_id = TextField(null=True)


class Copy(Table):
    """A copy of one chunk on one node. It has one of three states:

    - good: It counts as a copy and can be read.
    - bad: It is missing or damaged. Repair replaces it.
    - doomed: The node must delete it, so it no longer counts and is not read.
    """

    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")
    node = ForeignKeyField(Node, on_delete="RESTRICT")
    state = TextField(constraints=[Check("state IN ('good', 'bad', 'doomed')")])
    created_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("chunk", "node")
        indexes = (
            (("node", "chunk"), False),
            # The migration makes this a partial index, which leaves out the good copies.
            (("state", "node"), False),
        )


class Stray(Table):
    """A file on a node that is not recorded as a copy. Its grace period before deletion starts at first_seen_at.

    An inventory found it, or an upload may have left it.
    """

    node = ForeignKeyField(Node, on_delete="CASCADE")
    # This is no foreign key, because usually no such chunk exists.
    chunk_id = TextField(index=True)
    first_seen_at = BigIntegerField()
    # This is set after the grace period and a second check. The node must then delete the file.
    doomed_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("node", "chunk_id")


class AuditRange(Table):
    """A range of the IDs of chunks and entries. The ranges have no gaps and cover all IDs."""

    # This is the `last_id` of the range before, or "" for the first range.
    after_id = TextField(primary_key=True)
    last_id = TextField()
    counted_at = BigIntegerField(index=True)


class TallyColumns(Table):
    """The columns of `core.replication.tally.Tally`, which explains them."""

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
    """The sums of a range's chunks whose good copies are on the same nodes."""

    after_id = TextField()
    # The IDs of these nodes are sorted, and separated by commas.
    holders = TextField()
    # This is the length of the shortest chunk that a file needs, or null if no file needs any of them. Repair uses it
    # to skip ranges whose chunks fit on no node.
    shortest_bytes = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("after_id", "holders")
        # The migration makes this a partial index, which leaves out the rows without needed chunks.
        indexes = ((("holders", "after_id"), False),)


class TotalTally(TallyColumns):
    """The sums of all rows of RangeTally with these holders. Both tables change in one transaction."""

    holders = TextField(primary_key=True)


class AuditNote(Table):
    """A note that a chunk's copies have changed or are too few, so that its range is counted soon."""

    chunk_id = TextField()
    # A count deletes only the notes that it has seen. This ID lets a later note about the same chunk survive that.
    note_id = TextField()

    class Meta:
        primary_key = CompositeKey("chunk_id", "note_id")
