"""Define the tables of the chunk audit, which keeps totals so that no call reads all chunks.

They follow from other tables, so backups leave them out. A small drive has no ranges and no tallies.
"""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, TextField

from cloudgrpc.meta.models import Table


class AuditRange(Table):
    """A range of the IDs of chunks and entries. The ranges have no gaps and cover all IDs."""

    after_id = TextField(primary_key=True)  # the last_id of the range before it; "" for the first
    last_id = TextField()
    counted_at = BigIntegerField(index=True)

    class Meta:
        table_name = "audit_range"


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
    holders = TextField()  # the sorted IDs of these nodes, separated by commas
    shortest_bytes = BigIntegerField(null=True)  # the length of its shortest needed chunk; null if it has none

    class Meta:
        table_name = "range_tally"
        primary_key = CompositeKey("after_id", "holders")
        indexes = ((("holders", "after_id"), False),)  # the migration leaves out rows without needed chunks


class TotalTally(TallyColumns):
    """The sums of all rows of RangeTally with these holders. Both tables change in one transaction."""

    holders = TextField(primary_key=True)

    class Meta:
        table_name = "total_tally"


class AuditNote(Table):
    """A note that a chunk's copies have changed or are too few, so that its range is counted soon."""

    chunk_id = TextField()
    note_id = TextField()  # tells a later note from those that a count has seen

    class Meta:
        table_name = "audit_note"
        primary_key = CompositeKey("chunk_id", "note_id")
