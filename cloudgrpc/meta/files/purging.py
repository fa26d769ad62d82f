"""Delete the rows of permanently deleted entries in small batches, and start their chunks' grace period.

Drives aren't locked, because clients can't access permanently deleted entries. Only another sweep can change these rows
concurrently.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from peewee import chunked, fn

from cloudgrpc.core import jobs
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.files import detached, entry_updates
from cloudgrpc.meta.files.entry_updates import DetachFolders
from cloudgrpc.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.meta.prepared import Row

    # (version ID, position, chunk ID, owner ID)
    _Extent = tuple[str, int, str, str]

# The maximum number of rows processed in one step.
MAX_ROWS = 1000


def sweep(limit: int, owner_id: str = "") -> int:
    """Delete about `limit` rows from each table. Return the number processed, or 0 if nothing is left.

    Extents are deleted before their version, versions before their file, and a folder's contents before the folder.
    Pass `owner_id` to sweep only one drive.
    """
    # Start from the entries that were themselves permanently deleted. The query locks them, which serialises concurrent
    # sweeps.
    tops = _tops(limit, owner_id)
    top_folder_ids = _ids_of_kind("folder", tops)
    children = _first(_held, top_folder_ids, limit)

    # Detach each subfolder so that a later sweep empties it as a separate root. That way, no step has to walk a whole
    # tree.
    subfolder_ids = _ids_of_kind("folder", children)
    entry_updates.apply([DetachFolders(subfolder_ids)])
    handled = len(subfolder_ids)
    handled += _delete_files(_ids_of_kind("file", [*children, *tops]), limit)
    handled += _delete_empty(top_folder_ids)
    return handled


def _ids_of_kind(wanted_kind: str, entries: Sequence[tuple[str, str]]) -> list[str]:
    return [entry_id for entry_id, kind in entries if kind == wanted_kind]


def sweep_for_copy(owner_id: str, rows: int) -> None:
    """Delete about as many of a drive's rows as a copy adds.

    Maintenance alone couldn't keep up with a loop that copies and deletes.
    """
    while rows > 0:
        handled = sweep(min(rows, MAX_ROWS), owner_id)
        if not handled:
            break
        rows -= handled


def release_previews(version_id: str, is_chosen: Any = ~IS_CONTENT) -> None:
    """Delete a version's non-content extents: its thumbnail, its preview and the small copy of a video.

    Pass the condition `is_chosen` to delete only some of them. The caller must hold the lock on the version's drive.
    """
    extents = list(_extents().where(Extent.version == version_id, is_chosen).tuples())
    _let_go(extents, partial(_delete_each, extents))


def _first(query: Callable[[Sequence[str], int], list[Row]], ids: Sequence[str], limit: int) -> list[Row]:
    """Run `query` on `ids` in batches, and return up to `limit` rows in total."""
    found: list[Row] = []
    for batch in chunked(ids, prepared.SOME):
        found += query(batch, limit - len(found))
    return found


def _delete_files(files: Sequence[str], limit: int) -> int:
    """Delete files along with their versions and extents.

    If there are more than `limit` versions or extents, delete only `limit` of them and leave the rest for later sweeps.
    """
    extents = _first(_first_extents, files, limit + 1)
    if len(extents) > limit:
        _let_go(extents[:limit], partial(_delete_each, extents[:limit]))
        return limit
    _let_go(extents, partial(_delete_all_of, files))
    versions = _first(_versions, files, limit + 1)
    _delete_versions(versions[:limit])
    if len(versions) > limit:
        return limit
    return _delete_entries(files)


def _let_go(extents: Sequence[_Extent], delete: Callable[[], list[str]]) -> None:
    """Delete extents, and start the grace period for chunks that are no longer referenced.

    The `delete` callback deletes the extents and returns the IDs of the chunks they referenced.
    """
    chunks: dict[str, str | None] = {chunk_id: owner_id for _, _, chunk_id, owner_id in extents}
    # Without these locks, two sweeps deleting a chunk's last two extents would each still see the other's extent, and
    # the chunk's grace period would never start.
    _lock_chunks(sorted(chunks))
    # Background encryption may have replaced some of the chunks before they were locked.
    replacements = set(delete()) - chunks.keys()
    _lock_chunks(sorted(replacements))
    by_owner = defaultdict(list)
    for chunk_id, owner_id in (chunks | dict.fromkeys(replacements)).items():
        by_owner[owner_id].append(chunk_id)
    for owner_id, chunk_ids in by_owner.items():
        _release(now(), owner_id, chunk_ids)


def _delete_each(extents: Sequence[_Extent]) -> list[str]:
    named = []
    for version_id, position, *_ in extents:
        named += _chunk(version_id, position)
        _delete_extent(version_id, position)
    return named


def _delete_all_of(files: Sequence[str]) -> list[str]:
    named = _chunks_of(files)
    _delete_extents_of(files)
    return named


def _delete_empty(folders: Sequence[str]) -> int:
    """Delete the given folders that are now empty, and return how many were deleted."""
    full = set(_full(folders))
    return _delete_entries([folder_id for folder_id in folders if folder_id not in full])


def _extents() -> Any:
    return Extent.select(Extent.version, Extent.position, Extent.chunk, Entry.account).join(Version).join(Entry)


def _one_extent(version_id: str, position: int) -> Any:
    return (Extent.version == version_id) & (Extent.position == position)


def _extents_of_some(ids: Sequence[str]) -> Any:
    return Extent.version.in_(Version.select(Version.version_id).where(Version.entry.in_(ids)))


@prepared.rows(tuple[str, str])
def _tops(limit: int, owner_id: str) -> Any:
    query = Entry.select(Entry.entry_id, Entry.kind)
    query = query.where(Entry.purged_at.is_null(False), cast("Any", owner_id).in_(["", Entry.account]))
    query = query.where(Entry.entry_id.not_in(detached.entry_ids(jobs.DELETION)))
    return locked(query.order_by(Entry.purged_at, Entry.entry_id).limit(limit))


@prepared.rows(tuple[str, str])
def _held(ids: Sequence[str], limit: int) -> Any:
    return Entry.select(Entry.entry_id, Entry.kind).where(Entry.parent.in_(ids)).limit(limit)


@prepared.rows(str)
def _full(ids: Sequence[str]) -> Any:
    return Entry.select(Entry.parent).distinct().where(Entry.parent.in_(ids))


@prepared.rows(tuple[str, int, str, str])
def _first_extents(ids: Sequence[str], limit: int) -> Any:
    return _extents().where(Version.entry.in_(ids)).limit(limit)


@prepared.rows(str)
def _versions(ids: Sequence[str], limit: int) -> Any:
    return Version.select(Version.version_id).where(Version.entry.in_(ids)).limit(limit)


@prepared.rows(str)
def _lock_chunks(ids: Sequence[str]) -> Any:
    return locked(Chunk.select(Chunk.chunk_id).where(Chunk.chunk_id.in_(ids)).order_by(Chunk.chunk_id))


@prepared.change
def _release(moment: int, owner_id: str | None, ids: Sequence[str]) -> Any:
    return Chunk.update(unreferenced_at=moment, account_id=owner_id).where(
        Chunk.chunk_id.in_(ids) & ~fn.EXISTS(Extent.select(Extent.chunk).where(Extent.chunk == Chunk.chunk_id))
    )


# The next two queries read the chunk IDs of extents that are about to be deleted.
@prepared.rows(str)
def _chunk(version_id: str, position: int) -> Any:
    return locked(Extent.select(Extent.chunk).where(_one_extent(version_id, position)))


@prepared.rows(str)
def _chunks_of(ids: Sequence[str]) -> Any:
    return locked(Extent.select(Extent.chunk).where(_extents_of_some(ids)))


@prepared.change
def _delete_extent(version_id: str, position: int) -> Any:
    return Extent.delete().where(_one_extent(version_id, position))


@prepared.change
def _delete_extents_of(ids: Sequence[str]) -> Any:
    return Extent.delete().where(_extents_of_some(ids))


@prepared.change
def _delete_versions(ids: Sequence[str]) -> Any:
    return Version.delete().where(Version.version_id.in_(ids))


@prepared.change
def _delete_entries(ids: Sequence[str]) -> Any:
    return Entry.delete().where(Entry.entry_id.in_(ids))
