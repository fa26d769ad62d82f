"""Test that permanently deleted entries are removed in small batches, and that chunks still in use are kept."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.files import changes, copying, folder_lists, purging, versions
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.replication.models import Chunk
from cloudgrpc.gateway.meta.transfers import upload_commit
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

TABLES = [Entry, Version, Extent]


def count_rows(database: Meta) -> list[int]:
    return [database.run(table.select().count) for table in TABLES]


def sweep_in_steps(database: Meta, limit: int) -> int:
    """Sweep until nothing is left, and return the number of steps.

    Each step may delete `limit` rows per table, plus the same number again for a folder's contents.
    """
    steps, before = 0, count_rows(database)
    while database.run(purging.sweep, limit):
        after = count_rows(database)
        assert all(old - new <= 2 * limit for old, new in zip(before, after, strict=True)), (before, after)
        steps, before = steps + 1, after
    return steps


@pytest.mark.parametrize("limit", [1, 3, 100])
def test_sweep_deletes_whole_tree_in_small_steps(database: Meta, alice: Caller, limit: int) -> None:
    kept = database.put(alice, "kept", 1)
    top = database.mkdir(alice, "top")
    parent = top
    for depth in range(4):
        parent = database.mkdir(alice, f"deeper{depth}", parent)
        for name in ("one", "two"):
            database.put(alice, name, 1, 1, parent_id=parent)
    database.put(alice, "two", 1, parent_id=parent)
    database.run(changes.purge, alice, top)
    before = count_rows(database)
    assert before == [2 + 1 + 4 + 8, 1 + 9, 1 + 17], "a purge itself deletes nothing"
    assert sweep_in_steps(database, limit) >= before[0] // (3 * limit)
    assert count_rows(database) == [2, 1, 1]
    database.check_consistency(alice)
    (chunk_id,) = database.chunks_of(kept)
    assert database.unreferenced_at(chunk_id) is None
    assert database.run(purging.sweep, limit) == 0


def test_sweep_deletes_large_file_and_many_versions_in_small_steps(database: Meta, alice: Caller) -> None:
    large = database.put(alice, "large", *[1] * 10)
    for _ in range(KEEP):
        many = database.put(alice, "many", 1)
    for file_id in (large, many):
        database.run(changes.purge, alice, file_id)
    assert sweep_in_steps(database, 2) >= 10
    assert count_rows(database) == [1, 0, 0]
    database.check_consistency(alice)


def test_pruned_versions_disappear_immediately_and_rows_are_swept_later(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 5)
    upload_id = database.begin(alice, "file", 0)
    database.run(upload_commit.commit, upload_id, [], "blake3:01", 1, 1)
    assert [item.version for item in database.read(versions.list_page, alice, file_id, None, 9)[0]] == [2]
    assert database.used(alice.account_id) == (0, 0) == database.recount_usage(alice.account_id)
    assert count_rows(database) == [3, 2, 1]
    database.sweep()
    assert count_rows(database) == [2, 1, 0]
    database.check_consistency(alice)


def test_shared_chunk_becomes_unreferenced_when_last_file_is_purged(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 5)
    (chunk_id,) = database.chunks_of(file_id)
    folder = database.mkdir(alice, "folder")
    for name in ("one", "two"):
        database.run(copying.copy, alice, file_id, CopyTarget(folder, name), LIMITS, KEEP)
    database.run(changes.purge, alice, file_id)
    database.sweep()
    assert database.unreferenced_at(chunk_id) is None
    database.run(changes.purge, alice, folder)
    database.run(purging.sweep, 1)
    assert database.unreferenced_at(chunk_id) is None, "the other is still there"
    database.sweep()
    assert database.unreferenced_at(chunk_id) is not None
    database.check_consistency(alice)


@pytest.mark.both_databases
def test_concurrent_sweeps_release_each_chunk_exactly_once(database: Meta, alice: Caller) -> None:
    for number in range(4):
        file_id = database.put(alice, "file", 5, 5)
        for name in ("one", "two", "three"):
            database.run(copying.copy, alice, file_id, CopyTarget("", name), LIMITS, KEEP)
        for file in database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=99).files:
            database.run(changes.purge, alice, file.file_id)
        results = database.race([partial(purging.sweep, limit) for limit in (1, 2, 3, 100)])
        assert all(isinstance(result, int) for result in results), results
        database.check_consistency(alice)
        assert database.run(Chunk.select().where(Chunk.unreferenced_at.is_null(False)).count) == 2 * (number + 1)


@pytest.mark.both_databases
def test_concurrent_release_of_last_two_references_marks_chunk_unreferenced(database: Meta, alice: Caller) -> None:
    for number in range(6):
        file_id = database.put(alice, f"file{number}", 5, 5)
        copied = database.run(copying.copy, alice, file_id, CopyTarget("", f"copy{number}"), LIMITS, KEEP)
        extent_lists = [
            [(extent.version_id, extent.position, extent.chunk_id, alice.account_id, None) for extent in rows]
            for rows in (database.run(_get_extents, entry_id) for entry_id in (file_id, copied.entry_id))
        ]
        tasks = [
            partial(purging._release_extents, extents, partial(purging._delete_extents, extents))
            for extents in extent_lists
        ]
        database.race(tasks)
        for _, _, chunk_id, *_ in extent_lists[0]:
            assert database.unreferenced_at(chunk_id) is not None


def _get_extents(file_id: str) -> list[Extent]:
    return list(Extent.select().join(Version).where(Version.entry == file_id))


def test_releasing_previews_keeps_content_and_other_files(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "photo", 1, 1)
    database.put(alice, "other", 1, 1)
    # A negative position marks a chunk as a preview.
    database.sql("UPDATE extent SET position = -1 WHERE position = 1")
    preview_id, _ = database.chunks_of(file_id)
    database.run(purging.release_previews, database.run(Entry.get_by_id, file_id).version_id)
    released = database.rows("SELECT chunk_id, account_id FROM chunk WHERE unreferenced_at IS NOT NULL")
    assert released == [(preview_id, alice.account_id)]
