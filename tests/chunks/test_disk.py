"""Test a node's storage folder under failure: damaged files, a full or failing disk, foreign folders and restarts."""

from __future__ import annotations

import asyncio
import errno
import os
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.system.durable_io import DiskOperations
from cloudgrpc.common.trust import private_files, sealed_recovery_kit
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    CloudError,
    DiskFailed,
    DiskFull,
    FolderForeign,
    FolderInUse,
    LocalFile,
    NodeForeign,
    NodeUnavailable,
)
from cloudgrpc.node.stores.disk import HEADER
from support.runs.waiting import wait_until
from support.servers.chunk_stores import BlockingWrapper, driving, open_disk, random_chunk, tree

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.common.chunks.base import ChunkData

pytestmark = [pytest.mark.quick, pytest.mark.on_disk]


class FaultyDisk(DiskOperations):
    """A disk with configurable free space, whose operations can be made to fail with a given errno."""

    def __init__(self) -> None:
        self.failing: dict[str, int] = {}
        self.free: int | None = None
        self.mounted_read_only = False

    def create(self, path: Path) -> int:
        self._maybe_fail("create")
        return super().create(path)

    def open_lock(self, path: Path) -> int:
        self._maybe_fail("open_lock")
        return super().open_lock(path)

    def make_folder(self, folder: Path) -> None:
        self._maybe_fail("make_folder")
        super().make_folder(folder)

    def is_read_only(self, folder: Path) -> bool:
        return self.mounted_read_only or super().is_read_only(folder)

    def write(self, descriptor: int, pieces: Sequence[bytes | memoryview]) -> None:
        super().write(descriptor, [pieces[0]])  # only the first part is written, as on a full disk
        self._maybe_fail("write")
        super().write(descriptor, pieces[1:])

    def fdatasync(self, descriptor: int) -> None:
        self._maybe_fail("fdatasync")

    def flush_together(self, descriptors: Sequence[int]) -> bool:
        return False

    def rename(self, source: Path, target: Path) -> None:
        self._maybe_fail("rename")
        super().rename(source, target)

    def fsync_folder(self, folder: Path) -> None:
        self._maybe_fail("fsync_folder")

    def unlink(self, path: Path) -> None:
        self._maybe_fail("unlink")
        super().unlink(path)

    def read(self, path: Path, head_bytes: int) -> tuple[bytes, bytes | memoryview]:
        self._maybe_fail("read")
        return super().read(path, head_bytes)

    def free_bytes(self, folder: Path) -> int:
        self._maybe_fail("free_bytes")
        return super().free_bytes(folder) if self.free is None else self.free

    def _maybe_fail(self, step: str) -> None:
        if step in self.failing:
            raise OSError(self.failing[step], os.strerror(self.failing[step]))


class FakeDiskClock:
    now = 0.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def disk() -> FaultyDisk:
    return FaultyDisk()


@pytest.fixture
def clock() -> FakeDiskClock:
    return FakeDiskClock()


@pytest.fixture
def run() -> Iterator[Callable[..., Any]]:
    with driving() as (runner, stack):

        def open_store(folder: Path, **settings: Any) -> Any:
            store = open_disk(folder, **settings)
            stack.callback(store.close)
            return BlockingWrapper(runner, store)

        yield open_store


@pytest.fixture
def store(run: Callable[..., Any], tmp_path: Path, disk: FaultyDisk, clock: FakeDiskClock) -> Any:
    return run(tmp_path / "node", disk=disk, clock=clock)


def chunk_path(store: Any, chunk: ChunkData) -> Path:
    return Path(store.path / chunk.chunk_id[:2] / chunk.chunk_id)


def quarantined_files(store: Any) -> list[Path]:
    return list((store.path / "quarantine").iterdir())


def flip_bit(offset: int) -> Callable[[bytes], bytes]:
    return lambda data: data[:offset] + bytes([data[offset] ^ 1]) + data[offset + 1 :]


DAMAGES: dict[str, Callable[[bytes], bytes]] = {
    **{f"a flipped bit at {place} of the header": flip_bit(place) for place in range(HEADER.size)},
    "a flipped bit in the first byte": flip_bit(HEADER.size),
    "a flipped bit in the last byte": lambda data: flip_bit(len(data) - 1)(data),
    "the last byte cut off": lambda data: data[:-1],
    "only the header left": lambda data: data[: HEADER.size],
    "half a header left": lambda data: data[: HEADER.size // 2],
    "nothing left": lambda _data: b"",
    "a byte too many": lambda data: data + b"\0",
    "zeros instead": lambda data: bytes(len(data)),
}


@pytest.mark.lengthy
def test_all_kinds_of_damage_are_detected_and_quarantined(store: Any) -> None:
    for number, (description, damage) in enumerate(DAMAGES.items(), start=1):
        chunk = random_chunk()
        store.put(chunk)
        damaged = damage(chunk_path(store, chunk).read_bytes())
        chunk_path(store, chunk).write_bytes(damaged)
        with pytest.raises(ChunkCorrupt):
            pytest.fail(f"{description}: got {store.get(chunk.chunk_id)}")
        assert damaged in [path.read_bytes() for path in quarantined_files(store)], description
        assert len(quarantined_files(store)) == number
        with pytest.raises(ChunkMissing):
            store.get(chunk.chunk_id)
        assert store.page("", 10) == []
    assert store.chunk_count == 0


def test_chunk_damaged_twice_is_quarantined_twice(store: Any) -> None:
    chunk = random_chunk()
    for _ in range(2):
        store.put(chunk)
        chunk_path(store, chunk).write_bytes(b"damaged")
        with pytest.raises(ChunkCorrupt):
            store.get(chunk.chunk_id)
    assert len(quarantined_files(store)) == 2


def test_put_repairs_damaged_chunk_file(store: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    chunk_path(store, chunk).write_bytes(
        DAMAGES["a flipped bit in the last byte"](chunk_path(store, chunk).read_bytes())
    )
    store.put(chunk)
    assert store.get(chunk.chunk_id) == chunk
    assert len(quarantined_files(store)) == 1
    assert (store.chunk_count, store.used_bytes) == (1, len(chunk.data))


def test_put_of_different_data_with_same_id_quarantines_old_file(store: Any) -> None:
    old = random_chunk()
    new = random_chunk(chunk_id=old.chunk_id)
    store.put(old)
    store.put(new)
    assert store.get(old.chunk_id) == new
    assert len(quarantined_files(store)) == 1


def test_concurrent_conflicting_puts_leave_one_intact_chunk(store: Any) -> None:
    first = random_chunk(50_000)
    others = [random_chunk(50_000, first.chunk_id) for _ in range(8)]

    async def put_all() -> None:
        await asyncio.gather(*(store.inner.put(chunk) for chunk in [first, *others]))

    store._runner.run(put_all())
    assert store.get(first.chunk_id) in [first, *others]
    assert (store.chunk_count, store.used_bytes) == (1, 50_000)


def test_deleted_chunk_file_is_reported_as_missing(store: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    chunk_path(store, chunk).unlink()
    with pytest.raises(ChunkMissing):
        store.get(chunk.chunk_id)
    assert quarantined_files(store) == []


def test_unplugged_disk_is_reported_as_disk_failure_not_data_loss(store: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    store.path.rename(store.path.with_name("unplugged"))
    with pytest.raises(DiskFailed):
        store.get(chunk.chunk_id)
    with pytest.raises(DiskFailed):
        store.page("", 10)
    with pytest.raises(DiskFailed):
        store.put(random_chunk())
    assert store.delete([chunk.chunk_id]) == [chunk.chunk_id]


def test_permission_error_does_not_count_as_a_bad_copy(store: Any, disk: FaultyDisk, caplog: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    disk.failing = {"read": errno.EACCES}
    with pytest.raises(NodeUnavailable):
        store.get(chunk.chunk_id)
    assert "chown -R" in caplog.text
    disk.failing = {}
    assert store.get(chunk.chunk_id) == chunk


def test_unreadable_file_reports_disk_failure_and_is_kept_until_replaced(store: Any, disk: FaultyDisk) -> None:
    chunk = random_chunk()
    store.put(chunk)
    disk.failing = {"read": errno.EIO}
    with pytest.raises(DiskFailed):
        store.get(chunk.chunk_id)
    assert store.page("", 10) == [chunk.chunk_id]
    store.put(chunk)
    disk.failing = {}
    assert store.get(chunk.chunk_id) == chunk
    assert (store.used_bytes, store.chunk_count) == (len(chunk.data), 1)


@pytest.mark.lengthy
@pytest.mark.parametrize("step", ["write", "fdatasync", "rename", "fsync_folder"])
@pytest.mark.parametrize(
    ("number", "kind"), [(errno.ENOSPC, DiskFull), (errno.EDQUOT, DiskFull), (errno.EIO, DiskFailed)]
)
def test_failed_write_leaves_nothing_behind(
    store: Any, disk: FaultyDisk, step: str, number: int, kind: type[CloudError]
) -> None:
    before = tree(store.path)
    chunk = random_chunk()
    disk.failing = {step: number}
    with pytest.raises(kind, match="node1"):
        store.put(chunk)
    assert tree(store.path) == before
    assert (store.chunk_count, store.used_bytes) == (0, 0)
    disk.failing = {}
    store.put(chunk)
    assert store.get(chunk.chunk_id) == chunk


def read_only_reason(store: Any) -> str:
    usage = store.usage()
    assert usage.read_only == bool(usage.read_only_reason)
    return str(usage.read_only_reason)


def wait_for_reason(store: Any, wanted: str) -> None:
    """Wait for the store to report this read-only reason. It retests writing in the background."""
    wait_until(lambda: read_only_reason(store) == wanted, wanted, describe=lambda: read_only_reason(store))


def test_failed_write_makes_node_read_only_until_disk_recovers(
    store: Any, disk: FaultyDisk, clock: FakeDiskClock
) -> None:
    assert read_only_reason(store) == ""
    disk.failing = {"fdatasync": errno.EIO}
    with pytest.raises(DiskFailed):
        store.put(random_chunk())
    clock.now += 12
    assert read_only_reason(store) == "a write failed 12 s ago: Input/output error"
    clock.now += 19
    wait_for_reason(store, "a write failed 0 s ago: Input/output error")  # the store tried to write again, and failed
    disk.failing = {}
    clock.now += 29
    assert read_only_reason(store) == "a write failed 29 s ago: Input/output error"
    clock.now += 2
    wait_for_reason(store, "")
    assert list((store.path / "tmp").iterdir()) == []


def test_heartbeats_continue_while_disk_hangs(store: Any, disk: FaultyDisk, clock: FakeDiskClock) -> None:
    disk.failing = {"fdatasync": errno.EIO}
    with pytest.raises(DiskFailed):
        store.put(random_chunk())
    unblocked = threading.Event()
    disk.fdatasync = lambda _descriptor: unblocked.wait(20)  # type: ignore[assignment, method-assign]
    for seconds in range(31, 43):  # more calls than the disk has threads
        clock.now = seconds
        assert read_only_reason(store) == f"a write failed {seconds} s ago: Input/output error"
    unblocked.set()
    wait_for_reason(store, "")


def test_delete_clears_disk_full_state_but_not_io_error(store: Any, disk: FaultyDisk) -> None:
    for number, stays_read_only in ((errno.ENOSPC, False), (errno.EIO, True)):
        chunk = random_chunk()
        store.put(chunk)
        disk.failing = {"write": number}
        with pytest.raises(CloudError):
            store.put(random_chunk())
        assert read_only_reason(store) == f"a write failed 0 s ago: {os.strerror(number)}"
        assert store.delete([chunk.chunk_id]) == []
        assert store.usage().read_only is stays_read_only
        disk.failing = {}


def test_disk_is_read_only_if_free_space_is_unknown(store: Any, disk: FaultyDisk) -> None:
    disk.failing = {"free_bytes": errno.EIO}
    assert read_only_reason(store) == "its free disk space can't be determined: Input/output error"


def test_read_only_mount_is_reported_and_still_readable(store: Any, disk: FaultyDisk) -> None:
    chunk = random_chunk()
    store.put(chunk)
    disk.mounted_read_only = True
    assert read_only_reason(store) == "its file system is mounted read-only"
    assert store.get(chunk.chunk_id) == chunk
    disk.mounted_read_only = False
    assert read_only_reason(store) == ""


@pytest.mark.parametrize(("step", "is_known_at_once"), [("open_lock", False), ("unlink", True), ("make_folder", True)])
def test_unwritable_existing_folder_opens_read_only(
    run: Callable[..., Any],
    tmp_path: Path,
    disk: FaultyDisk,
    clock: FakeDiskClock,
    *,
    step: str,
    is_known_at_once: bool,
) -> None:
    store = run(tmp_path / "node")
    chunk = random_chunk()
    store.put(chunk)
    store.close()
    (store.path / "tmp" / "half").write_bytes(b"half")
    (store.path / "quarantine").rmdir()
    disk.failing = dict.fromkeys([step, "create", "rename"], errno.EROFS)
    reopened = run(tmp_path / "node", disk=disk, clock=clock)
    assert (reopened.chunk_count, reopened.identity) == (1, store.identity)
    assert reopened.get(chunk.chunk_id) == chunk
    assert reopened.usage().read_only is is_known_at_once
    with pytest.raises(DiskFailed):
        reopened.put(random_chunk())
    assert read_only_reason(reopened) == "a write failed 0 s ago: Read-only file system"
    with pytest.raises(FolderInUse):
        open_disk(store.path, disk=disk)
    disk.failing = {}
    clock.now += 31
    wait_for_reason(reopened, "")


def test_unwritable_new_folder_is_rejected(tmp_path: Path, disk: FaultyDisk) -> None:
    disk.failing = {"create": errno.EROFS}
    with pytest.raises(LocalFile, match="Read-only file system"):
        open_disk(tmp_path / "node", disk=disk)
    (tmp_path / "file").touch()
    with pytest.raises(LocalFile):
        open_disk(tmp_path / "file")


def test_disk_below_reserve_rejects_puts_but_allows_reads_and_deletes(
    run: Callable[..., Any], tmp_path: Path, disk: FaultyDisk
) -> None:
    store = run(tmp_path / "node", disk=disk, reserve_bytes=1 << 20)
    chunk = random_chunk()
    store.put(chunk)
    disk.free = (1 << 20) + 999
    with pytest.raises(DiskFull):
        store.put(random_chunk(1000))
    assert read_only_reason(store) == "a 1000 B chunk was rejected 0 s ago: not enough space"
    disk.free = 1023 << 10
    assert read_only_reason(store) == "its disk has 1023.0 KB free, and 1.0 MB must be kept in reserve"
    with pytest.raises(DiskFull):
        store.put(random_chunk(0))
    assert store.put(chunk) == ("node1",)  # the store has this chunk already
    assert store.get(chunk.chunk_id) == chunk
    assert store.delete([chunk.chunk_id]) == []
    disk.free = 1 << 30
    assert not store.usage().read_only
    store.put(random_chunk())


def test_capacity_is_enforced_and_delete_frees_space(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node", capacity_bytes=2500)
    first, second = random_chunk(1000), random_chunk(1000)
    store.put(first)
    store.put(second)
    with pytest.raises(DiskFull):
        store.put(random_chunk(501))
    store.put(random_chunk(500))
    assert read_only_reason(store) == "full: 2.4 KB of 2.4 KB used"
    assert store.delete([first.chunk_id]) == []
    assert not store.usage().read_only
    store.put(random_chunk(1000))


def test_concurrent_puts_cannot_exceed_capacity(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node", capacity_bytes=3000)

    async def put_all() -> list[Any]:
        return await asyncio.gather(*(store.inner.put(random_chunk()) for _ in range(12)), return_exceptions=True)

    outcomes = store._runner.run(put_all())
    assert sum(outcome == ("node1",) for outcome in outcomes) == 3
    assert sum(isinstance(outcome, DiskFull) for outcome in outcomes) == 9
    assert len(store.page("", 100)) == 3


def test_delete_returns_chunks_it_could_not_delete(store: Any, disk: FaultyDisk) -> None:
    chunk = random_chunk()
    store.put(chunk)
    disk.failing = {"unlink": errno.EROFS}
    assert store.delete([chunk.chunk_id, "0" * 32]) == [chunk.chunk_id]
    assert store.chunk_count == 1


def test_restart_keeps_chunks_counts_and_identity(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node")
    chunks = [random_chunk(size) for size in (0, 1, 5000)]
    for chunk in chunks:
        store.put(chunk)
    store.adopt("cluster1")
    identity = store.identity
    store.close()
    reopened = run(tmp_path / "node")
    assert (reopened.chunk_count, reopened.used_bytes) == (3, 5001)
    assert reopened.identity == identity
    assert reopened.identity.cluster_id == "cluster1"
    assert [reopened.get(chunk.chunk_id) for chunk in chunks] == chunks


def test_startup_removes_temp_files_and_ignores_unknown_files(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node")
    store.close()
    (store.path / "tmp" / "half").write_bytes(b"half")
    (store.path / "00" / "notes.txt").write_bytes(b"mine")
    (store.path / "00" / ("f" * 32)).write_bytes(b"in another's folder")
    reopened = run(tmp_path / "node")
    assert list((store.path / "tmp").iterdir()) == []
    assert reopened.page("", 10) == []
    assert reopened.chunk_count == 0
    assert (store.path / "00" / "notes.txt").read_bytes() == b"mine"


def test_each_folder_has_unique_instance_id(run: Callable[..., Any], tmp_path: Path) -> None:
    instances = {run(tmp_path / name).identity.instance_id for name in ("a", "b")}
    assert len(instances) == 2
    assert all(len(instance) == 32 for instance in instances)


@pytest.mark.parametrize(
    "make_foreign",
    [
        lambda folder: (folder / "identity.json").write_text('{"node_id": "other", "instance_id": "x"}'),
        lambda folder: (folder / "identity.json").write_text("{"),
        lambda folder: (folder / "identity.json").write_bytes(b"\xff"),
        lambda folder: (folder / "holiday.jpg").write_text("a person's"),
    ],
)
def test_foreign_folder_is_rejected_and_left_unchanged(tmp_path: Path, make_foreign: Callable[[Path], object]) -> None:
    make_foreign(tmp_path)
    before = tree(tmp_path)
    with pytest.raises(FolderForeign):
        open_disk(tmp_path)
    assert tree(tmp_path) == before


def test_missing_identity_file_is_not_recreated(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node")
    store.close()
    (store.path / "identity.json").unlink()
    with pytest.raises(FolderForeign, match=r"no identity\.json"):
        open_disk(store.path)


def test_interrupted_first_start_is_completed_on_next_start(run: Callable[..., Any], tmp_path: Path) -> None:
    (tmp_path / "node").mkdir()
    (tmp_path / "node" / "lock").touch()
    (tmp_path / "node" / "identity.json.new").write_text("{")
    store = run(tmp_path / "node")
    store.put(random_chunk())


def test_new_disk_is_accepted_if_it_has_only_the_recovery_kit(run: Callable[..., Any], tmp_path: Path) -> None:
    (tmp_path / "node").mkdir()
    private_files.write(tmp_path / "node" / sealed_recovery_kit.FILE_NAME, b"written by the node before its restart")
    run(tmp_path / "node").put(random_chunk())


@pytest.mark.lengthy
def test_folder_is_locked_to_one_process(run: Callable[..., Any], tmp_path: Path) -> None:
    store = run(tmp_path / "node")
    with pytest.raises(FolderInUse):
        open_disk(store.path)
    store.close()
    open_disk(store.path).close()


@pytest.mark.lengthy
def test_folder_belongs_to_first_cluster_that_adopts_it(store: Any) -> None:
    store.adopt("cluster1")
    store.adopt("cluster1")
    with pytest.raises(NodeForeign, match="cluster1"):
        store.adopt("cluster2")
    assert store.identity.cluster_id == "cluster1"
