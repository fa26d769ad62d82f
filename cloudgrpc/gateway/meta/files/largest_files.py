"""Iterate over a drive's live files from largest to smallest, and list the largest ones.

The version_by_size index stores each drive's versions in this order, so a page only reads its own rows and any deleted
ones between them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import JOIN, SQL, Select, Tuple, fn

from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import backup_files, deletion_effects, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.deletion_effects import DeletableFile
    from cloudgrpc.gateway.meta.files.tree import Principal

# Written exactly as in the partial index version_video_by_size. SQLite won't match the index if parameters are used.
_IS_VIDEO = fn.LOWER(fn.SUBSTR(Version.mime_type, SQL("1"), SQL("6"))) == SQL("'video/'")


class SizeCursor(NamedTuple):
    """A page cursor: start at files of `size_bytes` or less, skipping `skipped_count` of exactly that size."""

    size_bytes: int
    skipped_count: int = 0


# The largest number that a column can store.
START = SizeCursor(size_bytes=(1 << 63) - 1)


def list_largest(
    principal: Principal, start: SizeCursor, limit: int, *, only_videos: bool
) -> tuple[list[DeletableFile], SizeCursor | None]:
    """Return up to `limit` of the person's own files, largest first, by the size of their newest version.

    The second value is the `start` of the next page, or None on the last page. Empty files are omitted.
    """
    prefer_indexes(for_order=True)
    query = order_by_size(
        live_files_query(principal, Version.size_bytes, Entry.entry_id), principal.account_id, start.size_bytes
    )
    if only_videos:
        query = query.where(_IS_VIDEO)

    # Fetch one extra row to find out whether there is another page.
    fetched = rows(query.offset(start.skipped_count).limit(limit + 1))
    page_rows = fetched[:limit]
    files = deletion_effects.describe(principal, [file_id for _, file_id in page_rows])
    if len(fetched) <= limit:
        return files, None

    next_size_bytes, _ = fetched[limit]
    skipped_count = sum(size_bytes == next_size_bytes for size_bytes, _ in page_rows)
    if next_size_bytes == start.size_bytes:
        skipped_count += start.skipped_count
    return files, SizeCursor(next_size_bytes, skipped_count)


def order_by_size(query: Select, owner_id: str, max_bytes: int) -> Select:
    """Restrict a query to a drive's versions of 1 to `max_bytes` bytes, and order them largest first."""
    # The owner condition is written as a range so that the owner stays part of the sort order. With "=", PostgreSQL may
    # sort using the version_size index instead, and read the larger files of all other drives.
    is_up_to_start = Tuple(Version.owner_id, Version.size_bytes) <= Tuple(owner_id, max_bytes)
    query = query.where(Version.owner_id >= owner_id, is_up_to_start, Version.size_bytes > 0)
    return query.order_by(Version.owner_id.desc(), Version.size_bytes.desc())


def live_files_query(principal: Principal, *columns: Any) -> Select:
    """Return a query for `columns` of the person's live files, each joined with its newest version.

    Backup files and the folders of backup keys are left out, because deleting one file breaks a backup. The caller must
    add a condition that restricts `Version` to the person's drive.
    """
    # CROSS JOIN forces SQLite to read the versions first.
    query = Version.select(*columns).join(Entry, JOIN.CROSS)
    query = query.where(Entry.entry_id == Version.entry, Entry.version_id == Version.version_id)
    query = query.where(~backup_files.is_backup_file(), ~backup_files.is_in_key_folder(principal.account_id))
    return tree.filter_live(query, principal.account_id, principal.root_id)
