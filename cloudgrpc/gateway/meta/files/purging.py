"""Delete the rows of permanently deleted entries in small batches, and start their chunks' grace period.

Drives aren't locked, because clients can't access permanently deleted entries. Only another sweep can change these rows
concurrently. Kept items (see `kept_items`) are left alone until they're erased.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from peewee import Case, Expression, ModelDelete, ModelSelect, ModelUpdate, Select, chunked, fn

from cloudgrpc.core import jobs
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.files import detached, entry_updates
from cloudgrpc.gateway.meta.files.entry_updates import DetachFolders
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    # (version ID, position, chunk ID, owner ID, `Entry.kept_at`)
    _Extent = tuple[str, int, str, str, int | None]

# The maximum number of rows processed in one step.
MAX_ROWS = 1000


def sweep(limit: int, owner_id: str = "") -> int:
    """Delete about `limit` rows from each table. Return the number processed, or 0 if nothing is left.

    Extents are deleted before their version, versions before their file, and a folder's contents before the folder.
    Pass `owner_id` to sweep only one drive.
    """
    # Start from the entries that were themselves permanently deleted. The query locks them, which serialises concurrent
    # sweeps.
    roots = _lock_purged_roots(limit, owner_id)
    root_folder_ids = _filter_ids_by_kind("folder", roots)
    children = _fetch_up_to(_list_children, root_folder_ids, limit)

    # Detach each subfolder so that a later sweep empties it as a separate root. That way, no step has to walk a whole
    # tree.
    subfolder_ids = _filter_ids_by_kind("folder", children)
    entry_updates.apply([DetachFolders(subfolder_ids)])
    handled = len(subfolder_ids)
    handled += _delete_files(_filter_ids_by_kind("file", [*children, *roots]), limit)
    handled += _delete_empty_folders(root_folder_ids)
    return handled


def _filter_ids_by_kind(wanted_kind: str, entries: Sequence[tuple[str, str]]) -> list[str]:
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
    _release_version_extents(version_id, is_chosen)


def release_content(version_id: str) -> None:
    """Delete a version's content extents. The caller must hold the drive lock, and give the version new ones."""
    _release_version_extents(version_id, IS_CONTENT)


def _release_version_extents(version_id: str, is_chosen: Any) -> None:
    extents = list(_select_extents().where(Extent.version == version_id, is_chosen).tuples())
    _release_extents(extents, partial(_delete_extents, extents))


def _fetch_up_to[Row](query: Callable[[Sequence[str], int], list[Row]], ids: Sequence[str], limit: int) -> list[Row]:
    """Run `query` on `ids` in batches, and return up to `limit` rows in total."""
    results: list[Row] = []
    for batch in chunked(ids, prepared.BATCH_SIZE):
        results += query(batch, limit - len(results))
    return results


def _delete_files(files: Sequence[str], limit: int) -> int:
    """Delete files along with their versions and extents.

    If there are more than `limit` versions or extents, delete only `limit` of them and leave the rest for later sweeps.
    """
    extents = _fetch_up_to(_list_extents, files, limit + 1)
    if len(extents) > limit:
        _release_extents(extents[:limit], partial(_delete_extents, extents[:limit]))
        return limit
    _release_extents(extents, partial(_delete_all_extents, files))
    versions = _fetch_up_to(_list_version_ids, files, limit + 1)
    _delete_versions(versions[:limit])
    if len(versions) > limit:
        return limit
    return _delete_entries(files)


def _release_extents(extents: Sequence[_Extent], delete: Callable[[], list[str]]) -> None:
    """Delete extents, and start the grace period for chunks that are no longer referenced.

    The `delete` callback deletes the extents and returns the IDs of the chunks they referenced.
    """
    moment = now()
    # Each chunk's owner, and the start of its grace period. A kept item has already had that time since its deletion.
    chunks: dict[str, tuple[str | None, int]] = {}
    for _, _, chunk_id, owner_id, kept_at in extents:
        _, other_at = chunks.get(chunk_id, (None, 0))
        chunks[chunk_id] = owner_id, max(other_at, min(kept_at or moment, moment))
    # Without these locks, two sweeps deleting a chunk's last two extents would each still see the other's extent, and
    # the chunk's grace period would never start.
    _lock_chunks(sorted(chunks))
    # Background encryption may have replaced some of the chunks before they were locked.
    replacements = set(delete()) - chunks.keys()
    _lock_chunks(sorted(replacements))
    groups = defaultdict(list)
    for chunk_id, group in (chunks | dict.fromkeys(replacements, (None, moment))).items():
        groups[group].append(chunk_id)
    for (last_owner_id, released_at), chunk_ids in groups.items():
        _mark_released(released_at, last_owner_id, chunk_ids)


def _delete_extents(extents: Sequence[_Extent]) -> list[str]:
    chunk_ids = []
    for version_id, position, *_ in extents:
        chunk_ids += _get_extent_chunk(version_id, position)
        _delete_extent(version_id, position)
    return chunk_ids


def _delete_all_extents(files: Sequence[str]) -> list[str]:
    chunk_ids = _list_file_chunks(files)
    _delete_file_extents(files)
    return chunk_ids


def _delete_empty_folders(folders: Sequence[str]) -> int:
    """Delete the given folders that are now empty, and return how many were deleted."""
    non_empty = set(_list_non_empty_folders(folders))
    return _delete_entries([folder_id for folder_id in folders if folder_id not in non_empty])


def _select_extents() -> ModelSelect[Extent]:
    folder = Entry.alias("folder")
    kept_at = fn.COALESCE(Entry.kept_at, folder.select(folder.kept_at).where(folder.entry_id == Entry.parent))
    return (
        Extent.select(Extent.version, Extent.position, Extent.chunk, Entry.account, kept_at).join(Version).join(Entry)
    )


def _is_extent_at(version_id: str, position: int) -> Expression:
    return (Extent.version == version_id) & (Extent.position == position)


def _is_extent_of_files(ids: Sequence[str]) -> Expression:
    return Extent.version.in_(Version.select(Version.version_id).where(Version.entry.in_(ids)))


@prepared.rows(tuple[str, str])
def _lock_purged_roots(limit: int, owner_id: str) -> Select:
    query = Entry.select(Entry.entry_id, Entry.kind)
    query = query.where(Entry.purged_at.is_null(False), cast("Any", owner_id).in_(["", Entry.account]))
    query = query.where(Entry.kept_bytes.is_null(), Entry.entry_id.not_in(detached.select_entry_ids(jobs.DELETION)))
    return locked(query.order_by(Entry.purged_at, Entry.entry_id).limit(limit))


@prepared.rows(tuple[str, str])
def _list_children(ids: Sequence[str], limit: int) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id, Entry.kind).where(Entry.parent.in_(ids)).limit(limit)


@prepared.rows(str)
def _list_non_empty_folders(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.parent).distinct().where(Entry.parent.in_(ids))


@prepared.rows(tuple[str, int, str, str, int | None])
def _list_extents(ids: Sequence[str], limit: int) -> ModelSelect[Extent]:
    return _select_extents().where(Version.entry.in_(ids)).limit(limit)


@prepared.rows(str)
def _list_version_ids(ids: Sequence[str], limit: int) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.entry.in_(ids)).limit(limit)


@prepared.rows(str)
def _lock_chunks(ids: Sequence[str]) -> Select:
    return locked(Chunk.select(Chunk.chunk_id).where(Chunk.chunk_id.in_(ids)).order_by(Chunk.chunk_id))


@prepared.change
def _mark_released(moment: int, owner_id: str | None, ids: Sequence[str]) -> ModelUpdate:
    """Start the grace period of the chunks that are now unused, and record `moment` for the others.

    A kept item may be the last user of a chunk that a copy of the file needed long after the item was deleted.
    """
    is_used = fn.EXISTS(Extent.select(Extent.chunk).where(Extent.chunk == Chunk.chunk_id))
    latest_at = Case(None, [(Chunk.released_at > moment, Chunk.released_at)], moment)
    return Chunk.update(
        released_at=Case(None, [(is_used, latest_at)]),
        unreferenced_at=Case(None, [(~is_used, latest_at)]),
        account_id=Case(None, [(~is_used, owner_id)], Chunk.account_id),
    ).where(Chunk.chunk_id.in_(ids))


# The next two queries read the chunk IDs of extents that are about to be deleted.
@prepared.rows(str)
def _get_extent_chunk(version_id: str, position: int) -> Select:
    return locked(Extent.select(Extent.chunk).where(_is_extent_at(version_id, position)))


@prepared.rows(str)
def _list_file_chunks(ids: Sequence[str]) -> Select:
    return locked(Extent.select(Extent.chunk).where(_is_extent_of_files(ids)))


@prepared.change
def _delete_extent(version_id: str, position: int) -> ModelDelete:
    return Extent.delete().where(_is_extent_at(version_id, position))


@prepared.change
def _delete_file_extents(ids: Sequence[str]) -> ModelDelete:
    return Extent.delete().where(_is_extent_of_files(ids))


@prepared.change
def _delete_versions(ids: Sequence[str]) -> ModelDelete:
    return Version.delete().where(Version.version_id.in_(ids))


@prepared.change
def _delete_entries(ids: Sequence[str]) -> ModelDelete:
    return Entry.delete().where(Entry.entry_id.in_(ids))
