"""Define the tables for searching inside files. They can be rebuilt from the files, so they aren't backed up."""

from __future__ import annotations

from peewee import BigIntegerField, BlobField, BooleanField, CompositeKey, ForeignKeyField, IntegerField, TextField

from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.models import Table

# The kinds of `SearchRow`: the word list that every search scans, and the text for phrases and snippets.
WORDS = "words"
TEXT = "text"
# The names of the places where a photo was taken.
PLACE = "place"
# The numbers of the pages that are waiting for OCR, separated by spaces. A version with this row has an OCR job.
SCAN = "scan"
# Why the file wasn't fully read. If an older reader produced its word list, the file is read again.
GAP = "gap"

# The `reader_version` of a file that must be read again, such as the empty row of one whose data is lost.
NOT_READ = 0


class SearchIndex(Table):
    """A single row that exists while content search is turned on."""

    index_id = IntegerField(primary_key=True)
    # When the index was created or last had to be rebuilt. Content that was stored earlier counts as existing.
    created_at = BigIntegerField()
    # The `READER_VERSION` at that time.
    reader_version = IntegerField()
    # Whether the admin has agreed to download existing files from remote nodes and object stores.
    may_download = BooleanField(default=False)
    # The size of the files that were waiting for that agreement at the last sweep.
    waiting_bytes = BigIntegerField(default=0)
    # Whether the machine that builds the index can read scans. It's only tested once a scan is waiting, and that scan
    # must count as being read until then.
    has_ocr = BooleanField(default=True)


class SearchLocalNode(Table):
    """A node that stores its chunks on a disk in the machine that builds the index, so reading from it is free."""

    node_id = TextField(primary_key=True)


class SearchKey(Table):
    """The key that encrypts an account's rows.

    It's separate from the account key, so that a server that doesn't encrypt files never needs its master key to start
    or to restore a backup. Losing this key only loses the index.
    """

    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    # Wrapped with a master key, like `Account.wrapped_key`.
    wrapped_key = TextField()


class SearchRow(Table):
    """What was read from a version. Every version that has been read has a WORDS row, even if it was unreadable."""

    version_id: str
    version = ForeignKeyField(Version, on_delete="CASCADE", index=False)
    kind = TextField()
    # The `READER_VERSION` that produced the row.
    reader_version = IntegerField()
    # See `core.search.index_cipher`.
    content = BlobField()

    class Meta:
        primary_key = CompositeKey("version", "kind")
