"""Test that acknowledged chunks survive a power cut, using a disk that loses unflushed data."""

from __future__ import annotations

import asyncio
import errno
import threading
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.system.durable_io import DiskOperations
from cloudgrpc.errors import ChunkCorrupt, DiskFailed
from cloudgrpc.node.stores.disk import FLUSH_THREADS, DiskStore
from support.servers.chunk_stores import GIB, random_chunk

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.common.chunks.base import ChunkData

pytestmark = pytest.mark.quick

STEPS = ("create", "write", "fdatasync", "close", "rename", "fsync_folder")
REQUIRED_STEPS = ("write", "fdatasync", "rename", "fsync_folder")


class PowerCut(BaseException):
    """A simulated power cut. It derives from BaseException so that the clean-up code for disk errors doesn't run."""


class PowerCutDisk(DiskOperations):
    """A disk that records each step of a write and can undo everything that wasn't flushed.

    `without` is a step to skip, as if the code had omitted it. `cut_after` is the step after which the power fails.
    """

    def __init__(self) -> None:
        self.steps: list[str] = []
        self.without = ""
        self.cut_after = ""
        self.shares_flushes = False
        self._paths: dict[int, Path] = {}
        self._dirty_files: set[Path] = set()
        self._dirty_names: list[tuple[Path, Path]] = []
        self._lock = threading.RLock()  # several threads flush the chunks of one batch

    def create(self, path: Path) -> int:
        descriptor = super().create(path)
        with self._lock:
            self._paths[descriptor] = path
            self._dirty_files.add(path)
            self._record_step("create")
        return descriptor

    def write(self, descriptor: int, pieces: Sequence[bytes]) -> None:
        if self.without != "write":
            super().write(descriptor, pieces)
            self._record_step("write")

    def fdatasync(self, descriptor: int) -> None:
        if self.without != "fdatasync":
            with self._lock:
                self._dirty_files.discard(self._paths[descriptor])
                self._record_step("fdatasync")

    def flush_together(self, descriptors: Sequence[int]) -> bool:
        if self.shares_flushes:
            self._dirty_files -= {self._paths[descriptor] for descriptor in descriptors}
            self._record_step("flush_together")
        return self.shares_flushes

    def close(self, descriptor: int) -> None:
        super().close(descriptor)
        self._record_step("close")

    def rename(self, source: Path, target: Path) -> None:
        if self.without != "rename":
            super().rename(source, target)
            with self._lock:
                self._dirty_names.append((source, target))
                if source in self._dirty_files:
                    self._dirty_files = self._dirty_files - {source} | {target}
                self._record_step("rename")

    def fsync_folder(self, folder: Path) -> None:
        if self.without != "fsync_folder":
            with self._lock:
                self._dirty_names = [names for names in self._dirty_names if names[1].parent != folder]
                self._record_step("fsync_folder")

    def cut_power(self, *, names_survive: bool) -> None:
        """Discard unflushed data. Unflushed renames are undone too, unless `names_survive` is true."""
        for path in self._dirty_files:
            if path.exists():
                path.write_bytes(bytes(path.stat().st_size))
        for source, target in [] if names_survive else reversed(self._dirty_names):
            target.rename(source)

    def _record_step(self, step: str) -> None:
        self.steps.append(step)
        if step == self.cut_after:
            raise PowerCut


@pytest.fixture
def disk() -> PowerCutDisk:
    return PowerCutDisk()


@pytest.fixture
def store(tmp_path: Path, disk: PowerCutDisk) -> DiskStore:
    store = DiskStore.open(tmp_path / "node", "node1", capacity_bytes=GIB, disk=disk)
    disk.steps.clear()
    return store


def reopen(store: DiskStore) -> DiskStore:
    store.close()
    return DiskStore.open(store.path, "node1", capacity_bytes=GIB)


def survives_power_cut(store: DiskStore, disk: PowerCutDisk, *, names_survive: bool) -> bool:
    """Store a chunk, cut the power, and return whether the chunk is still intact."""
    chunk = random_chunk(10_000)
    try:
        asyncio.run(store.put(chunk))
    finally:
        disk.cut_power(names_survive=names_survive)
        reopened = reopen(store)
    try:
        ids = asyncio.run(reopened.page("", 10))
        return (
            ids == [chunk.chunk_id] and reopened._read(reopened._folder.chunk_path(chunk.chunk_id)).data == chunk.data
        )
    except Exception:  # noqa: BLE001 - any error means that the chunk did not survive
        return False
    finally:
        reopened.close()


def test_put_is_acknowledged_only_after_all_flushes_in_order(store: DiskStore, disk: PowerCutDisk) -> None:
    asyncio.run(store.put(random_chunk()))
    assert disk.steps == list(STEPS)
    store.close()


@pytest.mark.parametrize("names_survive", [True, False])
def test_acknowledged_chunk_survives_power_cut(store: DiskStore, disk: PowerCutDisk, names_survive: bool) -> None:
    assert survives_power_cut(store, disk, names_survive=names_survive)


@pytest.mark.parametrize("step", REQUIRED_STEPS)
def test_skipping_any_write_step_loses_chunk_in_power_cut(store: DiskStore, disk: PowerCutDisk, step: str) -> None:
    """This also proves that `survives_power_cut` notices a missing step."""
    disk.without = step
    assert not survives_power_cut(store, disk, names_survive=step == "fdatasync")
    assert disk.steps != list(STEPS)


@pytest.mark.lengthy
@pytest.mark.parametrize("names_survive", [True, False])
@pytest.mark.parametrize("step", STEPS)
def test_crash_at_any_step_leaves_intact_chunk_or_none(
    store: DiskStore, disk: PowerCutDisk, step: str, names_survive: bool
) -> None:
    chunk = random_chunk(10_000)
    disk.cut_after = step
    with pytest.raises(PowerCut):
        asyncio.run(store.put(chunk))
    disk.cut_power(names_survive=names_survive)
    reopened = reopen(store)
    for chunk_id in asyncio.run(reopened.page("", 10)):
        assert asyncio.run(reopened.get(chunk_id)) == chunk
    assert not any((store.path / "tmp").iterdir())
    assert not any((store.path / "quarantine").iterdir())
    assert asyncio.run(reopened.put(chunk)) == ("node1",)
    assert asyncio.run(reopened.get(chunk.chunk_id)) == chunk
    reopened.close()


def test_retried_put_flushes_rename_from_earlier_attempt(store: DiskStore, disk: PowerCutDisk) -> None:
    chunk = random_chunk()
    disk.cut_after = "rename"
    with pytest.raises(PowerCut):
        asyncio.run(store.put(chunk))
    disk.cut_after = ""
    asyncio.run(store.put(chunk))
    disk.cut_power(names_survive=False)
    assert asyncio.run(store.get(chunk.chunk_id)) == chunk
    store.close()


def count_batch_survivors(
    store: DiskStore, disk: PowerCutDisk, chunks: Sequence[ChunkData], *, names_survive: bool
) -> int:
    """Store the chunks as one batch, cut the power, and return how many are intact afterwards."""
    assert asyncio.run(store.put_each(chunks)) == [None] * len(chunks)
    disk.cut_power(names_survive=names_survive)
    reopened = reopen(store)
    try:
        listed_ids = set(asyncio.run(reopened.page("", 100)))
        intact = [chunk for chunk in chunks if chunk.chunk_id in listed_ids and is_intact(reopened, chunk)]
        return len(intact)
    finally:
        reopened.close()


def is_intact(store: DiskStore, chunk: ChunkData) -> bool:
    try:
        return store._read(store._folder.chunk_path(chunk.chunk_id)).data == chunk.data
    except ChunkCorrupt:
        return False


@pytest.mark.parametrize("names_survive", [True, False])
def test_batch_survives_power_cut(store: DiskStore, disk: PowerCutDisk, names_survive: bool) -> None:
    chunks = [random_chunk(1000) for _ in range(40)]
    assert count_batch_survivors(store, disk, chunks, names_survive=names_survive) == 40
    order = [disk.steps.index(step) for step in REQUIRED_STEPS]
    last = [len(disk.steps) - disk.steps[::-1].index(step) for step in REQUIRED_STEPS]
    assert all(end <= begin for end, begin in step_boundaries(last, order)), (
        "no step begins before the one before is over"
    )


@pytest.mark.parametrize("step", ["fdatasync", "fsync_folder"])
def test_skipping_any_batch_flush_loses_chunks_in_power_cut(store: DiskStore, disk: PowerCutDisk, step: str) -> None:
    disk.without = step
    chunks = [random_chunk(1000) for _ in range(40)]
    assert count_batch_survivors(store, disk, chunks, names_survive=step == "fdatasync") == 0


@pytest.mark.parametrize("names_survive", [True, False])
def test_batch_shares_one_flush_before_any_rename(store: DiskStore, disk: PowerCutDisk, names_survive: bool) -> None:
    disk.shares_flushes = True
    assert count_batch_survivors(store, disk, [random_chunk(1000) for _ in range(9)], names_survive=names_survive) == 9
    assert disk.steps[:20] == [*["create", "write"] * 9, "flush_together", "close"]


def test_failed_shared_flush_acknowledges_and_keeps_nothing(tmp_path: Path) -> None:
    class Failing(DiskOperations):
        def flush_together(self, descriptors: Sequence[int]) -> bool:
            raise OSError(errno.EIO, "Input/output error")

    store = DiskStore.open(tmp_path / "node", "node1", capacity_bytes=GIB)
    store._disk = Failing()
    outcomes = asyncio.run(store.put_each([random_chunk(10) for _ in range(9)]))
    assert list(map(type, outcomes)) == [DiskFailed] * 9
    assert (store.chunk_count, asyncio.run(store.page("", 100)), list((store.path / "tmp").iterdir())) == (0, [], [])
    store.close()


def step_boundaries(ends: Sequence[int], begins: Sequence[int]) -> Sequence[tuple[int, int]]:
    """Pair the end of each step with the start of the next."""
    return list(zip(ends[:-1], begins[1:], strict=True))


def test_batch_flushes_run_concurrently(tmp_path: Path) -> None:
    """Each flush blocks until `FLUSH_THREADS` flushes are running concurrently, so sequential flushes would
    time out.
    """
    barrier = threading.Barrier(FLUSH_THREADS, timeout=20)

    class Meeting(DiskOperations):
        def fdatasync(self, descriptor: int) -> None:
            barrier.wait()

        def flush_together(self, descriptors: Sequence[int]) -> bool:
            return False

    store = DiskStore.open(tmp_path / "node", "node1", capacity_bytes=GIB)
    store._disk = Meeting()
    assert asyncio.run(store.put_each([random_chunk(10) for _ in range(FLUSH_THREADS)])) == [None] * FLUSH_THREADS
    store.close()


def test_failed_folder_flush_only_fails_chunks_in_that_folder(tmp_path: Path) -> None:
    chunks = [random_chunk(10) for _ in range(20)]
    bad = min(chunk.chunk_id[:2] for chunk in chunks)

    class Failing(DiskOperations):
        def fsync_folder(self, folder: Path) -> None:
            if folder.name == bad:
                raise OSError(errno.EIO, "Input/output error")
            super().fsync_folder(folder)

    store = DiskStore.open(tmp_path / "node", "node1", capacity_bytes=GIB, disk=Failing())
    outcomes = asyncio.run(store.put_each(chunks))
    failed = [chunk.chunk_id for chunk, outcome in zip(chunks, outcomes, strict=True) if outcome]
    assert failed == [chunk.chunk_id for chunk in chunks if chunk.chunk_id.startswith(bad)]
    assert asyncio.run(store.page("", 100)) == sorted({chunk.chunk_id for chunk in chunks} - {*failed})
    assert store.chunk_count == 20 - len(failed)
    store.close()


def test_new_folder_identity_is_flushed_before_use(tmp_path: Path) -> None:
    disk = PowerCutDisk()
    DiskStore.open(tmp_path / "node", "node1", capacity_bytes=GIB, disk=disk).close()
    # These steps flush the new folder's directory entry, the identity file and the chunk subfolders.
    assert disk.steps == ["fsync_folder", *STEPS, "fsync_folder"]
