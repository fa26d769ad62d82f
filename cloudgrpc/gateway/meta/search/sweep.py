"""Compare a drive with the search index: find the files that haven't been read, and the rows that are out of date.

Nothing tells the index about a change. The same comparison therefore handles uploads, copies, rewinds, upgrades and
restores.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, Case, ColumnBase, Expression, ModelInsert, ModelSelect, Select, fn

from cloudgrpc.core.jobs import INDEXING, OCR, PREVIEW
from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import disable_timeouts, now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.photos import hidden_filter
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.search import index_rows, index_state
from cloudgrpc.gateway.meta.search.eligibility import is_eligible, is_photo, is_read_by_current_rules, is_tiff
from cloudgrpc.gateway.meta.search.models import (
    NOT_READ,
    SCAN,
    WORDS,
    SearchIndex,
    SearchKey,
    SearchLocalNode,
    SearchRow,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

# How many versions with the same content are checked for rows. Without a limit, thousands of unread copies of one file
# would take quadratic time.
MAX_SOURCES = 200

# A photo's location is in its first or last chunk.
MAX_LOCATION_BYTES = 2 * CHUNK_BYTES


@dataclass(frozen=True)
class UnreadFile:
    """The newest version of an eligible file that has no current rows, or has pages waiting for OCR."""

    version_id: str
    entry_id: str
    name: str
    size_bytes: int
    created_at: int
    # A version with the same content whose rows can be copied, or None.
    source_id: str | None
    # Whether the file may be read from any node, because it's new or the admin has agreed.
    may_download: bool
    # Whether the server's own disks have everything that will be fetched.
    is_local: bool
    is_queued: bool
    is_photo: bool

    @property
    def needs_admin(self) -> bool:
        return not (self.source_id or self.may_download or self.is_local)


@dataclass(frozen=True)
class DriveSweep:
    """What a drive's index lacks, and what it no longer needs."""

    # The newest unread files that don't need the admin, and aren't being read or waiting for a retry.
    unread: list[UnreadFile]
    waiting_bytes: int
    stale_ids: list[str]
    # True if the account's key can't be unwrapped, in which case all its rows are stale.
    has_lost_key: bool


@dataclass(frozen=True)
class IndexProgress:
    """How far the index has got. The waiting files need the admin's agreement, and the pending ones don't."""

    is_enabled: bool = False
    read_files: int = 0
    pending_files: int = 0
    waiting_files: int = 0
    waiting_bytes: int = 0
    # The read files that still have pages for OCR, and whether tesseract was working when it was last needed.
    waiting_scans: int = 0
    has_ocr: bool = False


@prepared.rows(tuple[str, int, int])
def list_change_tokens() -> ModelSelect[Account]:
    """Return each account's ID, the counter that increases whenever its drive changes, and its number of entries."""
    query = Account.select(Account.account_id, Entry.stamp, Account.entry_count)
    return query.join(Entry, on=(Entry.entry_id == Account.root_id))


def sweep(owner_id: str, limit: int) -> DriveSweep:
    """Compare a drive with its index, listing at most `limit` files of each kind."""
    disable_timeouts()
    if index_rows.get_wrapped_key(owner_id) and index_rows.get_cipher(owner_id) is None:
        return DriveSweep([], 0, _list_indexed(owner_id, limit), has_lost_key=True)
    unread_files, waiting_files, waiting_bytes = _count_unread(owner_id)
    unread = _list_unread(owner_id, now(), limit) if unread_files > waiting_files else []
    return DriveSweep(unread, int(waiting_bytes), _list_stale(owner_id, limit), has_lost_key=False)


def find_unread(owner_id: str, version_id: str) -> UnreadFile | None:
    """Return a version if it still has to be read."""
    return _find_unread(owner_id, version_id)


@prepared.row(UnreadFile)
def find_scan(owner_id: str, version_id: str) -> ModelSelect[Entry]:
    """Return a version if it's still eligible. Its source, if any, has been through OCR."""
    query = _select_files(owner_id, _select_source(is_complete=True))
    return query.where(Version.version_id == version_id, Entry.entry_id == Version.entry)


@prepared.number
def count_previews_to_come(owner_id: str) -> ModelSelect[Job]:
    """Count the preview jobs. When one finishes, a photo becomes eligible without a change to the drive."""
    return Job.select(fn.COUNT(SQL("*"))).where(Job.kind == PREVIEW.name, Job.account_id == owner_id)


def is_any_waiting(version_ids: Sequence[str]) -> bool:
    """Return whether any of these unread versions needs the admin."""
    if not version_ids or not (state := index_state.get_state()) or not state.waiting_bytes:
        return False
    return any(_find_waiting(batch) for batch in tree.split_batches(version_ids))


def add_jobs(owner_id: str, files: Sequence[UnreadFile]) -> None:
    """Queue these files, newest first, unless they've been erased since the sweep."""
    tree.lock([owner_id])
    _add_jobs(owner_id, now(), [file.version_id for file in files])


def count_due_jobs(owner_id: str) -> int:
    return _count_due_jobs(owner_id, now())


def drop_lost_key(owner_id: str) -> None:
    """Delete an unusable key once its rows are gone, so that the drive is read again."""
    tree.lock([owner_id])
    if index_rows.get_cipher(owner_id) is None and not _list_indexed(owner_id, 1):
        index_rows.delete_key(owner_id)
        index_state.restart()


def measure_progress() -> IndexProgress:
    """Count the files in every drive. This reads all of their rows, so it's only called for admins."""
    state = index_state.get_state()
    if state is None:
        return IndexProgress()
    disable_timeouts()
    counts = [_count_unread(owner_id) for owner_id, *_ in list_change_tokens()]
    unread_files, waiting_files, waiting_bytes = (sum(int(row[column]) for row in counts) for column in range(3))
    ((scans, remote_scans, remote_bytes),) = _count_scans()
    return IndexProgress(
        is_enabled=True,
        read_files=_count_read(),
        pending_files=unread_files - waiting_files,
        waiting_files=waiting_files + remote_scans,
        waiting_bytes=waiting_bytes + int(remote_bytes),
        waiting_scans=scans,
        has_ocr=state.has_ocr,
    )


def _has_current_rows(version_id: Any) -> ColumnBase:
    """An older reader's rows stay current unless `index_upgrade` marks them."""
    is_complete = (SearchRow.reader_version > NOT_READ) & ~index_rows.has_gap()
    return _has_row(version_id, WORDS, is_complete | is_read_by_current_rules())


def _has_row(version_id: Any, kind: str, *conditions: ColumnBase) -> ColumnBase:
    query = SearchRow.select(SQL("1")).where(SearchRow.version == version_id, SearchRow.kind == kind, *conditions)
    return fn.EXISTS(query)


def _select_source(*, is_complete: bool = False) -> ModelSelect[Version]:
    """Select an indexed version that has the same content as `Version`. Copies share all of their chunks."""
    own = Extent.alias("own_extent")
    shared = Extent.alias("shared_extent")
    source = Version.alias("source")
    first_chunk = own.select(own.chunk).where(own.version == Version.version_id, own.position == 0)
    sharer_ids = shared.select(shared.version).where(shared.chunk == first_chunk).limit(SQL(str(MAX_SOURCES)))
    # Adding 0 stops the database from starting with all the versions of that size.
    has_same_size = source.size_bytes + SQL("0") == Version.size_bytes
    has_key = fn.EXISTS(SearchKey.select(SQL("1")).where(SearchKey.account == source.owner_id))
    query = (
        source.select(source.version_id)
        .where(hidden_filter.is_in(source.version_id, sharer_ids), _has_current_rows(source.version_id))
        .where(has_same_size, has_key)
        .limit(1)
    )
    return query.where(~_has_row(source.version_id, SCAN)) if is_complete else query


def _may_download() -> Expression:
    """Return whether `Version` may be read from any node.

    A copy of an existing file is a new version with old chunks, and a file that was encrypted later is the opposite.
    """
    since_at = SearchIndex.select(SearchIndex.created_at)
    new_chunks = _select_content().join(Chunk).where(Chunk.created_at >= since_at)
    has_agreed = fn.EXISTS(SearchIndex.select(SQL("1")).where(SearchIndex.may_download))
    return has_agreed | ((Version.created_at >= since_at) & fn.EXISTS(new_chunks))


def _is_local() -> ColumnBase:
    local_ids = SearchLocalNode.select(SearchLocalNode.node_id)
    # Concatenating stops the database from looking up the node's copies instead of the chunk's.
    is_local_copy = (Copy.chunk == Extent.chunk) & (Copy.state == "good") & Copy.node.concat("").in_(local_ids)
    is_remote = ~fn.EXISTS(Copy.select(SQL("1")).where(is_local_copy))
    has_content = ~fn.EXISTS(_select_content().where(is_remote))
    has_preview = ~fn.EXISTS(_select_preview().where(is_remote))
    return Case(None, [(is_photo(), has_preview & (~(_needs_location() | is_tiff()) | has_content))], has_content)


def _get_download_bytes() -> ColumnBase:
    """Return the most that is fetched for `Version`. OCR fetches a PDF or a photo's preview a second time."""
    size = Version.size_bytes
    location_bytes = Case(None, [(~_needs_location(), SQL("0")), (size < MAX_LOCATION_BYTES, size)], MAX_LOCATION_BYTES)
    photo_bytes = fn.COALESCE(_select_preview(), SQL("0")) * SQL("2") + location_bytes
    photo_bytes += Case(None, [(is_tiff(), size)], SQL("0"))
    return Case(None, [(is_photo(), photo_bytes), (_has_media(Media.kind == "pdf"), size * SQL("2"))], size)


def _needs_location() -> ColumnBase:
    return _has_media(Media.location.is_null())


def _has_media(condition: ColumnBase) -> ColumnBase:
    return fn.EXISTS(Media.select(SQL("1")).where(Media.version == Version.version_id, condition))


def _select_preview() -> ModelSelect[Extent]:
    is_preview = Extent.position == POSITIONS["preview"]
    return Extent.select(Extent.length).where(Extent.version == Version.version_id, is_preview)


def _select_content() -> ModelSelect[Extent]:
    return Extent.select(SQL("1")).where(Extent.version == Version.version_id, Extent.position >= 0)


def _needs_admin() -> ColumnBase:
    """Return `UnreadFile.needs_admin` as a condition."""
    return ~(_may_download() | _is_local() | fn.EXISTS(_select_source()))


def _select_job() -> ModelSelect[Job]:
    return Job.select(SQL("1")).where(Job.kind == INDEXING.name, Job.subject == Version.version_id)


def _select_unread(owner_id: str) -> ModelSelect[Entry]:
    return _select_files(owner_id, _select_source(), ~_has_current_rows(Entry.version_id))


def _select_files(owner_id: str, source: Any, *conditions: ColumnBase) -> ModelSelect[Entry]:
    query = Entry.select(
        Version.version_id,
        Entry.entry_id,
        Entry.name,
        Version.size_bytes,
        Version.created_at,
        source.alias("source_id"),
        _may_download().alias("may_download"),
        _is_local().alias("is_local"),
        fn.EXISTS(_select_job()).alias("is_queued"),
        is_photo().alias("is_photo"),
    )
    query = query.join(Version, on=(Version.version_id == Entry.version_id))
    return query.where(*conditions, is_eligible(owner_id))


def _select_unread_in_drive(owner_id: str) -> ModelSelect[Entry]:
    """Select the unread files that aren't in the trash."""
    root_id = Account.select(Account.root_id).where(Account.account_id == owner_id)
    # Without COALESCE, PostgreSQL makes this a join, and reads all the drive's entries once for each folder.
    is_live = fn.COALESCE(Entry.parent.concat("").in_(hidden_filter.with_subfolders(root_id)), False)
    return _select_unread(owner_id).where(Entry.account == owner_id, is_live)


@prepared.rows(UnreadFile)
def _list_unread(owner_id: str, moment: int, limit: int) -> ModelSelect[Entry]:
    # Files on an offline node would otherwise fill the list, and keep the older ones waiting.
    is_postponed = fn.EXISTS(_select_job().where(Job.due_at + SQL("0") > moment))
    query = _select_unread_in_drive(owner_id).where(~is_postponed, ~_needs_admin())
    return query.order_by(Version.created_at.desc()).limit(limit)


@prepared.number
def _count_due_jobs(owner_id: str, moment: int) -> ModelSelect[Job]:
    is_due = Job.due_at + SQL("0") <= moment
    return Job.select(fn.COUNT(SQL("*"))).where(Job.kind == INDEXING.name, Job.account_id == owner_id, is_due)


@prepared.rows(str)
def _find_waiting(version_ids: Sequence[str]) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.version_id.in_(version_ids), _needs_admin()).limit(1)


@prepared.row(UnreadFile)
def _find_unread(owner_id: str, version_id: str) -> ModelSelect[Entry]:
    return _select_unread(owner_id).where(Version.version_id == version_id, Entry.entry_id == Version.entry)


def _count_unread(owner_id: str) -> tuple[int, int, int]:
    """Return the number of unread files, and the number and size of those that need the admin."""
    (counts,) = _select_unread_counts(owner_id)
    return counts


@prepared.rows(tuple[int, int, int])
def _select_unread_counts(owner_id: str) -> Select:
    is_lost = _has_row(Version.version_id, WORDS, SearchRow.reader_version == NOT_READ) & fn.EXISTS(_select_job())
    return _select_counts(_select_unread_in_drive(owner_id).where(~is_lost), _needs_admin())


@prepared.rows(tuple[int, int, int])
def _count_scans() -> Select:
    """Count like `_count_unread`. A scan needs the admin if it has left the server's own disks while waiting."""
    query = Job.select().join(Version).where(Job.kind == OCR.name, Job.due_at.is_null(False))
    return _select_counts(query.where(_has_row(Version.version_id, SCAN)), ~(_may_download() | _is_local()))


def _select_counts(versions: Select, needs_admin: ColumnBase) -> Select:
    waiting_bytes = Case(None, [(needs_admin, _get_download_bytes())])
    # The offset stops the database from merging the two queries, and evaluating the condition for each total.
    sizes = versions.select(waiting_bytes.alias("size")).offset(SQL("0"))
    return sizes.select_from(fn.COUNT(SQL("*")), fn.COUNT(sizes.c.size), fn.COALESCE(fn.SUM(sizes.c.size), SQL("0")))


def _select_indexed(owner_id: str) -> ModelSelect[Version]:
    has_rows = fn.EXISTS(SearchRow.select(SQL("1")).where(SearchRow.version == Version.version_id))
    return Version.select(Version.version_id).where(Version.owner_id == owner_id, has_rows)


@prepared.rows(str)
def _list_indexed(owner_id: str, limit: int) -> ModelSelect[Version]:
    return _select_indexed(owner_id).limit(limit)


@prepared.rows(str)
def _list_stale(owner_id: str, limit: int) -> ModelSelect[Version]:
    """Return the indexed versions that have been replaced, or whose files are no longer eligible."""
    is_wanted = (Entry.version_id == Version.version_id) & is_eligible(owner_id)
    return _select_indexed(owner_id).join(Entry).where(~is_wanted).limit(limit)


@prepared.number
def _count_read() -> ModelSelect[SearchRow]:
    return SearchRow.select(fn.COUNT(SQL("*"))).where(SearchRow.kind == WORDS)


@prepared.change
def _add_jobs(owner_id: str, moment: int, version_ids: Sequence[str]) -> ModelInsert:
    return queue.build_insert_for_rows(
        INDEXING,
        Version.select().where(Version.version_id.in_(version_ids)),
        moment,
        subject=Version.version_id,
        priority=0 - Version.created_at,
        account_id=owner_id,
        version_id=Version.version_id,
    )
