"""Check the metadata for inconsistencies, and read the rows that are compared with the files on nodes.

Everything in this module is read-only.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, SQL, Case, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.item_limits import NO_ITEMS, ItemCounts
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication.consistency import ChunkIdRange, RecordedChunk
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.errors import KeyDamaged, Missing
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import detached, item_counts
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.files.tree import get_owner_path, select_entries, split_batches, subtree_cte
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.tallies import count_staying_nodes
from cloudgrpc.gateway.meta.transfers.models import Upload, UploadChunk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

PAGE = 1_000


@dataclass(frozen=True)
class MetadataInconsistency:
    """An inconsistency in the metadata. `subject` is an account, a file or a chunk."""

    subject: str
    message: str


@dataclass(frozen=True)
class ConsistencyPage:
    """The result of checking one page of a table. The next page starts after the ID `last`, which is "" on the last
    page.
    """

    last: str
    count: int
    faults: list[MetadataInconsistency]


@dataclass(frozen=True)
class LostDataSummary:
    """The number of referenced chunks that have no good copy, and the files affected."""

    chunks: int
    files: int
    # A sample of the affected files, each as its owner and path.
    some: list[str]


def check_accounts(after: str, limit: int = PAGE) -> ConsistencyPage:
    """Recount each account's used and reserved bytes to verify them, and check its tree.

    Each file and folder must be under the account's root folder, in the trash, permanently deleted, or part of an
    unfinished copy.
    """
    query = Account.select(
        Account.account_id, Account.email, Account.used_bytes, Account.reserved_bytes, Account.root_id
    )
    page = rows(
        query.where((Account.account_id > after) & (Account.root_id != "")).order_by(Account.account_id).limit(limit)
    )
    ids = [account_id for account_id, *_ in page]
    used = _sum_used_bytes(ids)
    reserved = _sum_reserved_bytes(ids)
    unreachable = _find_detached(ids)
    inconsistencies = _check_item_counts(ids)
    for account_id, email, recorded_used, recorded_reserved, root_id in page:
        if recorded_used != used.get(account_id, 0):
            inconsistencies.append(
                MetadataInconsistency(
                    email, f"uses {used.get(account_id, 0)} bytes, but the recorded usage is {recorded_used}"
                )
            )
        if recorded_reserved != reserved.get(account_id, 0):
            message = (
                f"unfinished uploads reserve {reserved.get(account_id, 0)} bytes, but the recorded total is "
                f"{recorded_reserved}"
            )
            inconsistencies.append(MetadataInconsistency(email, message))
        root = Entry.get_or_none(Entry.entry_id == root_id)
        if root is None or root.account_id != account_id or root.kind != "folder" or root.parent_id is not None:
            inconsistencies.append(MetadataInconsistency(email, f"root folder {root_id} is invalid"))
        if account_id in unreachable:
            inconsistencies.append(MetadataInconsistency(email, unreachable[account_id]))
    return ConsistencyPage(_next_cursor(ids, limit), len(page), inconsistencies)


def check_entries(after: str, limit: int = PAGE) -> ConsistencyPage:
    """Check each file's version, each folder's size and each entry's parent. Only files are counted."""
    folder = Entry.alias()
    own_version = Version.alias()
    query = (
        Entry.select(Entry.entry_id, Entry.kind, Entry.version_id, own_version.version_id, Entry.parent, folder.kind)
        .join(
            own_version,
            JOIN.LEFT_OUTER,
            on=((own_version.version_id == Entry.version_id) & (own_version.entry == Entry.entry_id)),
        )
        .switch(Entry)
        .join(folder, JOIN.LEFT_OUTER, on=((folder.entry_id == Entry.parent) & (folder.account == Entry.account)))
        .where(Entry.entry_id > after)
        .order_by(Entry.entry_id)
        .limit(limit)
    )
    page = rows(query)
    faults = []
    for entry_id, kind, version_id, own_version_id, parent_id, parent_kind in page:
        if kind == "file" and own_version_id is None:
            faults.append((entry_id, f"refers to version {version_id}, which doesn't belong to it"))
        if kind == "folder" and version_id is not None:
            faults.append((entry_id, "is a folder but has a version"))
        if parent_id is not None and parent_kind != "folder":
            faults.append((entry_id, f"is in {parent_id}, which isn't a folder in the same account"))
    faults += _find_wrong_sizes([entry_id for entry_id, kind, *_ in page if kind == "folder"])
    files = sum(kind == "file" for _, kind, *_ in page)
    # `_to_faults` ignores faults in permanently deleted entries, because their rows are removed in stages.
    return ConsistencyPage(_next_cursor([entry_id for entry_id, *_ in page], limit), files, _to_faults(faults))


def check_versions(after: str, limit: int = PAGE) -> ConsistencyPage:
    """Check that each version's extents are complete and match its size, and that it has a key if encrypted."""
    query = (
        Version.select(
            Version.version_id,
            Version.entry,
            Version.number,
            Version.size_bytes,
            Version.digest,
            Version.wrapped_key,
            Account.wrapped_key,
            Account.root_id != "",
        )
        .join(Entry)
        .join(Account)
    )
    page = rows(query.where(Version.version_id > after).order_by(Version.version_id).limit(limit))
    sealed = Case(None, [(Chunk.is_sealed, 1)], 0)
    # A stored chunk's length is its extent's length, minus the bytes saved by compression, plus the tag if it's
    # encrypted.
    is_mismatch = Case(None, [(Extent.length - Chunk.saved_bytes + TAG_BYTES * sealed != Chunk.length, 1)], 0)
    sums = (
        Extent.select(
            Extent.version,
            fn.COUNT(Extent.position),
            fn.SUM(Extent.length),
            fn.MIN(Extent.position),
            fn.MAX(Extent.position),
            fn.SUM(is_mismatch),
            fn.SUM(sealed),
        )
        .join(Chunk)
        .where((Extent.version > after) & (Extent.version <= (page[-1][0] if page else after)))
        # Preview extents don't count towards the size.
        .where(IS_CONTENT)
        .group_by(Extent.version)
    )
    extents = {version_id: figures for version_id, *figures in rows(sums)}
    faults = []
    for version_id, entry_id, number, size, digest, wrapped_key, owner_key, is_active in page:
        count, total, first, last, mismatches, sealed_chunks = extents.get(version_id, (0, 0, 0, -1, 0, 0))
        if total != size or first != 0 or last != count - 1 or mismatches:
            message = (
                f"version {number} is {size} bytes, but its {count} chunks add up to {total}, or a chunk is missing"
            )
            faults.append((entry_id, message))
        if sealed_chunks and not wrapped_key:
            message = f"{sealed_chunks} chunks of version {number} are encrypted, but the version has no key"
            faults.append((entry_id, message))
        # A removed account no longer has a key, so that isn't a fault.
        elif is_active and not _can_decrypt(owner_key, wrapped_key, digest):
            faults.append((entry_id, f"the key for version {number} can't be decrypted"))
    return ConsistencyPage(_next_cursor([version_id for version_id, *_ in page], limit), len(page), _to_faults(faults))


def check_chunks(after: str, limit: int = PAGE) -> ConsistencyPage:
    """Check that a chunk is marked as unreferenced if and only if it has no extent."""
    query = Chunk.select(Chunk.chunk_id, Chunk.unreferenced_at).where(Chunk.chunk_id > after)
    page = rows(query.order_by(Chunk.chunk_id).limit(limit))
    in_page = (Extent.chunk > after) & (Extent.chunk <= (page[-1][0] if page else after))
    referenced = {chunk_id for (chunk_id,) in rows(Extent.select(Extent.chunk).distinct().where(in_page))}
    inconsistencies = []
    for chunk_id, unreferenced_at in page:
        if chunk_id in referenced and unreferenced_at is not None:
            inconsistencies.append(
                MetadataInconsistency(f"chunk {chunk_id}", "is used by a file, but is marked as unused")
            )
        if chunk_id not in referenced and unreferenced_at is None:
            inconsistencies.append(
                MetadataInconsistency(f"chunk {chunk_id}", "isn't used by any file, but isn't marked as unused")
            )
    return ConsistencyPage(_next_cursor([chunk_id for chunk_id, _ in page], limit), len(page), inconsistencies)


def read_range(after: str, end: str, limit: int = PAGE) -> ChunkIdRange:
    """Return the chunks in an ID range with their copies, including chunks from uploads in progress.

    The range starts after `after` and contains up to about `limit` chunks of each kind. It doesn't extend past the ID
    `end`, unless `end` is "".
    """
    ends = [end] if end else []
    for column in (Chunk.chunk_id, UploadChunk.chunk_id):
        ids = rows(column.model.select(column).where(column > after).order_by(column).limit(limit))
        if len(ids) == limit:
            ends.append(ids[-1][0])
    last = min(ends, default="")
    return _read_range(lambda column: (column > after) & ((column <= last) if last else True), last)


def read_ids(ids: Sequence[str]) -> ChunkIdRange:
    """Return the same data as `read_range` for the given chunk IDs, some of which may not exist."""
    chunks: dict[str, RecordedChunk] = {}
    uploading: set[str] = set()
    marked_for_deletion: set[tuple[str, str]] = set()
    # A statement can only take a limited number of IDs, so read them in batches and merge the results.
    for batch in split_batches(ids):
        part = _read_range(lambda column, batch=batch: column.in_(batch), "")
        chunks.update(part.chunks)
        uploading.update(part.uploading_ids)
        marked_for_deletion.update(part.marked_for_deletion)
    return ChunkIdRange("", chunks, frozenset(uploading), frozenset(marked_for_deletion))


def get_target_copies(factor: int) -> int:
    """Return the current target number of copies per chunk."""
    return count_target_copies(factor, count_staying_nodes())


def list_files_using(chunk_id: str) -> list[str]:
    """Return the owner and path of each file that uses a chunk, excluding permanently deleted files."""
    query = (
        Version.select(Version.entry, Version.version_id)
        .join(Extent)
        .where(Extent.chunk == chunk_id, IS_CONTENT)
        .distinct()
    )
    version_rows = rows(query.limit(PAGE))
    ancestry = Ancestry()
    ancestry.load(entry_id for entry_id, _ in version_rows)
    return [
        _format_file_label(entry_id, version_id)
        for entry_id, version_id in version_rows
        if not ancestry.is_purged(entry_id)
    ]


def find_lost(limit: int) -> LostDataSummary:
    """Count the chunks with no good copy and the files that use them, and list up to `limit` of those files."""
    good = Copy.select(SQL("1")).where((Copy.chunk == Chunk.chunk_id) & (Copy.state == "good"))
    is_lost = Chunk.unreferenced_at.is_null() & ~fn.EXISTS(good)
    purged = subtree_cte(Entry.purged_at.is_null(False))
    is_kept = Version.entry.not_in(purged.select(purged.c.entry_id))
    if not Chunk.select().where(is_lost).exists():
        return LostDataSummary(0, 0, [])
    affected = Version.select().join(Extent).join(Chunk).where(is_lost & is_kept & IS_CONTENT).with_cte(purged)
    ((chunks, files),) = rows(affected.select(fn.COUNT(Chunk.chunk_id.distinct()), fn.COUNT(Version.entry.distinct())))
    sample = rows(affected.select(Version.entry, fn.MAX(Version.version_id)).group_by(Version.entry).limit(limit))
    return LostDataSummary(
        int(chunks), int(files), [_format_file_label(entry_id, version_id) for entry_id, version_id in sample]
    )


def _read_range(id_filter: Callable[..., Any], last: str) -> ChunkIdRange:
    """Read the selected chunks from all tables. `id_filter` builds the SQL condition for a chunk ID column."""
    chunks = {
        chunk_id: RecordedChunk(unreferenced_at is None)
        for chunk_id, unreferenced_at in rows(
            Chunk.select(Chunk.chunk_id, Chunk.unreferenced_at).where(id_filter(Chunk.chunk_id))
        )
    }
    for chunk_id, node_id, state in rows(Copy.select(Copy.chunk, Copy.node, Copy.state).where(id_filter(Copy.chunk))):
        chunks[chunk_id].copies[node_id] = state
    planned = rows(UploadChunk.select(UploadChunk.chunk_id).where(id_filter(UploadChunk.chunk_id)))
    marked_for_deletion = rows(
        Stray.select(Stray.chunk_id, Stray.node).where(id_filter(Stray.chunk_id) & Stray.doomed_at.is_null(False))
    )
    return ChunkIdRange(last, chunks, frozenset(chunk_id for (chunk_id,) in planned), frozenset(marked_for_deletion))


def _find_wrong_sizes(folder_ids: Sequence[str]) -> list[tuple[str, str]]:
    """Find folders whose recorded size differs from the sum of their children's sizes.

    If every folder passes this check, every size also matches a full recount.
    """
    child = Entry.alias()
    faults = []
    total = fn.COALESCE(fn.SUM(fn.COALESCE(Version.size_bytes, child.total_bytes)), 0)
    child_sizes = child.select(total).join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == child.version_id))
    query = Entry.select(Entry.entry_id, Entry.total_bytes, child_sizes.where(child.parent == Entry.entry_id))
    for ids in split_batches(folder_ids):
        for entry_id, recorded, counted in rows(query.where(Entry.entry_id.in_(ids))):
            if recorded != int(counted):
                faults.append((entry_id, f"contains {counted} bytes, but its recorded size is {recorded}"))
    return faults


def _can_decrypt(owner_key: str, wrapped_key: str, digest: str) -> bool:
    try:
        sealing.decrypt_digest(owner_key, wrapped_key, digest)
    except KeyDamaged, Missing:
        return False
    return True


def _sum_used_bytes(account_ids: Sequence[str]) -> dict[str, int]:
    """Recalculate each account's used bytes from the versions that count towards its quota, including the trash."""
    kept = subtree_cte(Entry.account.in_(account_ids) & Entry.parent.is_null() & Entry.purged_at.is_null())
    query = (
        select_entries(kept, Entry.account, fn.SUM(Version.size_bytes))
        .join(Version, on=(Version.entry == Entry.entry_id) & ~Version.is_extra)
        .group_by(Entry.account)
    )
    return {account_id: int(total) for account_id, total in rows(query)}


def _check_item_counts(account_ids: Sequence[str]) -> list[MetadataInconsistency]:
    counted = item_counts.count_drives(account_ids)
    inconsistencies = []
    for account in Account.select().where(Account.account_id.in_(account_ids)):
        actual = counted.get(account.account_id, NO_ITEMS)
        recorded = ItemCounts(account.entry_count, account.version_count, account.property_bytes)
        if actual != recorded:
            inconsistencies.append(
                MetadataInconsistency(
                    account.email,
                    f"contains {_format_items(actual)}, but the recorded totals are {_format_items(recorded)}",
                )
            )
    return inconsistencies


def _format_items(items: ItemCounts) -> str:
    return (
        f"{items.entries} files and folders, {items.versions} versions and {items.property_bytes} bytes of properties"
    )


def _sum_reserved_bytes(account_ids: Sequence[str]) -> dict[str, int]:
    is_open = Upload.account.in_(account_ids) & (Upload.state == "open")
    query = Upload.select(Upload.account, fn.SUM(Upload.size_bytes)).where(is_open).group_by(Upload.account)
    return {account_id: int(total) for account_id, total in rows(query)}


def _find_detached(account_ids: Sequence[str]) -> dict[str, str]:
    """Return a message for each account with entries that aren't live, in the trash or permanently deleted."""
    in_accounts = Entry.account.in_(account_ids)
    is_top = Entry.parent.is_null() & (
        Entry.trashed_at.is_null(False)
        | Entry.purged_at.is_null(False)
        | (Entry.entry_id == Account.root_id)
        | Entry.entry_id.in_(detached.select_entry_ids(jobs.COPY))
    )
    tops = Entry.select(Entry.entry_id).join(Account).where(in_accounts & is_top)
    reachable = subtree_cte(Entry.entry_id.in_(tops))
    query = select_entries(reachable, Entry.account, fn.COUNT(Entry.entry_id)).group_by(Entry.account)
    reachable_counts = dict(rows(query))
    total_counts = rows(
        Entry.select(Entry.account, fn.COUNT(Entry.entry_id)).where(in_accounts).group_by(Entry.account)
    )
    return {
        account_id: f"{count - reachable_counts.get(account_id, 0)} of its files and folders are unreachable"
        for account_id, count in total_counts
        if count != reachable_counts.get(account_id, 0)
    }


def _to_faults(faults: Sequence[tuple[str, str]]) -> list[MetadataInconsistency]:
    """Convert (entry ID, message) pairs to faults.

    Permanently deleted entries are skipped, because the sweep removes their rows in stages.
    """
    purged = subtree_cte(Entry.purged_at.is_null(False))
    purged_ids = set[str]()
    for ids in split_batches([entry_id for entry_id, _ in faults]):
        purged_ids.update(
            entry_id for (entry_id,) in rows(select_entries(purged, Entry.entry_id).where(Entry.entry_id.in_(ids)))
        )
    return [
        MetadataInconsistency(_get_owner_and_path(entry_id), message)
        for entry_id, message in faults
        if entry_id not in purged_ids
    ]


def _get_owner_and_path(entry_id: str) -> str:
    entry = Entry.get_by_id(entry_id)
    email = Account.get_by_id(entry.account_id).email
    return f"{email}: {get_owner_path(entry_id)}"


def _format_file_label(entry_id: str, version_id: str) -> str:
    is_newest = Entry.get_by_id(entry_id).version_id == version_id
    return _get_owner_and_path(entry_id) if is_newest else f"{_get_owner_and_path(entry_id)} (previous version)"


def _next_cursor(ids: Sequence[str], limit: int) -> str:
    return ids[-1] if len(ids) == limit else ""
