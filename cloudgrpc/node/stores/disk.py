"""A chunk store in a folder on disk.

Once the store has acknowledged a chunk, the chunk will survive a power failure. Chunks are verified on every read,
except reads by clients, which verify them by decrypting.

    <chunk ID>    a header (magic, version, flags, length, XXH3-128 checksum of the data), then the data
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
import os
import secrets
import shlex
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.chunks.base import (
    CHUNK_ID,
    LAST_ID,
    ChunkData,
    check_chunk,
    check_id,
    check_page_token,
    compute_checksum,
)
from cloudgrpc.common.system import files
from cloudgrpc.common.system.clock import monotonic
from cloudgrpc.common.system.durable_io import FULL_ERRNOS, DiskOperations, NewFile, run_sequentially, write_together
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    ChunkRefused,
    CloudError,
    DiskFailed,
    DiskFull,
    InvalidField,
    NodeUnavailable,
)
from cloudgrpc.node.stores.base import DiskUsage, FreeSpace
from cloudgrpc.node.stores.folder import PREFIXES, NodeFolder, StoreIdentity
from cloudgrpc.node.stores.listings import ChunkListingCache
from cloudgrpc.node.stores.read_only import ReadOnlyTracker
from cloudgrpc.node.stores.tombstones import Tombstones

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from concurrent.futures import Future
    from pathlib import Path
    from typing import TypeVar

    T = TypeVar("T")

log = logging.getLogger(__name__)

HEADER = struct.Struct(">6sBBQ16s")
MAGIC = b"CGCHNK"
VERSION = 1
FLAGS = 0

# Used even on machines with fewer cores, because most of these threads are waiting for a flush.
THREADS = 8

# The number of concurrent flushes for a batch of chunks.
FLUSH_THREADS = 8

# A write that takes longer than this counts as failed. It's twice as long as a sleeping disk needs to spin up.
MAX_WRITE_S = 20.0


class DiskStore:
    """A node's chunk store on disk. Create it with `open`, which locks and scans the folder."""

    reads_at_once = 1
    max_write_s = MAX_WRITE_S

    def __init__(
        self,
        folder: NodeFolder,
        *,
        capacity_bytes: int,
        reserve_bytes: int = 0,
        disk: DiskOperations | None = None,
        clock: Callable[[], float] = monotonic,
    ) -> None:
        self.capacity_bytes = capacity_bytes
        self.used_bytes = 0
        self.chunk_count = 0
        self._folder = folder
        self._min_free_bytes = reserve_bytes
        self._disk = disk or DiskOperations()
        self._read_only = ReadOnlyTracker(folder, self._disk, reserve_bytes, clock)
        # A folder that wasn't writable when it was opened can still serve reads.
        if folder.trouble is not None:
            self._read_only.record_failure(folder.trouble)
        self._tombstones = Tombstones(clock)
        self._listings = ChunkListingCache()
        self._usage_lock = threading.Lock()
        # One writer per subfolder at a time, so that checks made before a rename still hold after it.
        self._subfolder_locks = {prefix: threading.Lock() for prefix in PREFIXES}
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix="disk")
        # A separate pool, because threads in the pool above wait for these tasks. Sharing one pool could deadlock.
        self._flush_threads = ThreadPoolExecutor(FLUSH_THREADS, thread_name_prefix="flush")

    @classmethod
    def open(
        cls,
        path: Path,
        node_id: str,
        *,
        capacity_bytes: int,
        reserve_bytes: int = 0,
        disk: DiskOperations | None = None,
        clock: Callable[[], float] = monotonic,
    ) -> DiskStore:
        """Open and lock the node's folder, blocking until all of its chunks have been counted.

        `capacity_bytes` is the maximum space that chunks can use. `reserve_bytes` is the space that must stay free on
        the disk.

        Raises: FolderForeign, FolderInUse, LocalFile, DiskFailed.
        """
        disk = disk or DiskOperations()
        folder = NodeFolder.open(path, node_id, disk)
        store = cls(folder, capacity_bytes=capacity_bytes, reserve_bytes=reserve_bytes, disk=disk, clock=clock)
        try:
            with store._translate_errors():
                store._count_stored_chunks()
        except DiskFailed:
            store.close()
            raise
        return store

    @property
    def name(self) -> str:
        return self._folder.identity.node_id

    @property
    def identity(self) -> StoreIdentity:
        return self._folder.identity

    @property
    def path(self) -> Path:
        return self._folder.path

    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        """Store a chunk durably, and return the IDs of the nodes that stored it: only this one."""
        (error,) = await self.put_each([chunk])
        if error is not None:
            raise error
        return (self.name,)

    async def put_each(self, chunks: Sequence[ChunkData]) -> list[CloudError | None]:
        """Store chunks with distinct IDs independently of each other, and return None or an error for each.

        Raises: InvalidField, in which case nothing is stored.
        """
        for chunk in chunks:
            check_chunk(chunk)
        write = self._threads.submit(self._put_each, chunks)
        # If the gateway gives up on this request, the timer keeps running.
        timer = asyncio.get_running_loop().call_later(self.max_write_s, self._report_if_hanging, write)
        errors = await asyncio.wrap_future(write)
        timer.cancel()
        return errors

    def put_new(self, chunk: ChunkData) -> None:
        """Store a chunk uploaded by a client, and block until it's on disk.

        Raises: the same errors as `put`. ChunkRefused is also raised if a different intact chunk has this ID, or if the
        ID was recently deleted.
        """
        check_chunk(chunk)
        (error,) = self._put_each([chunk], may_replace=False)
        if error is not None:
            raise error

    def open_unverified(self, chunk_id: str, length: int) -> int:
        """Open a chunk's file and return the descriptor, which the caller must close.

        The file contains `HEADER` followed by `length` bytes. Only its size is checked, because the client verifies the
        chunk by decrypting it.

        Raises: ChunkMissing, ChunkCorrupt, DiskFailed, NodeUnavailable.
        """
        path = self._folder.chunk_path_str(check_id(chunk_id))
        try:
            if os.stat(path).st_size != HEADER.size + length:  # noqa: PTH116 - see `chunk_path_str`
                raise ChunkCorrupt(chunk_id=chunk_id)
            return os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            raise ChunkMissing(chunk_id=chunk_id) from None
        except PermissionError as error:
            raise self._describe_forbidden(error) from error
        except OSError as error:
            raise self._handle_os_error(error, writing=False) from error

    async def get(self, chunk_id: str) -> ChunkData:
        """Return a verified chunk. Its data is copied, because the read buffer may be reused."""
        return await self.get_as(chunk_id, lambda chunk: replace(chunk, data=bytes(chunk.data)))

    async def get_as(self, chunk_id: str, make: Callable[[ChunkData], T]) -> T:
        """Call `make` with the chunk and return the result.

        `make` runs on one of this store's threads, and the chunk's data is only valid until it returns. Raises: the
        same errors as `get`.
        """
        check_id(chunk_id)
        return await self._run_in_thread(lambda: self._get(chunk_id, make))

    async def get_each(self, chunk_ids: Sequence[str], max_bytes: int) -> list[ChunkData | CloudError]:
        """For each ID, return the chunk, or the error that `get` would raise.

        Raises: InvalidField if an ID is invalid or the chunks total more than `max_bytes`.
        """
        for chunk_id in chunk_ids:
            check_id(chunk_id)
        return await self._run_in_thread(lambda: list(self._get_each(chunk_ids, max_bytes)))

    async def delete(self, chunk_ids: Sequence[str]) -> list[str]:
        """Delete the chunks, and return the IDs of those that couldn't be deleted."""
        for chunk_id in chunk_ids:
            check_id(chunk_id)
        return await self._run_in_thread(lambda: [chunk_id for chunk_id in chunk_ids if not self._delete(chunk_id)])

    async def page(self, after: str, limit: int) -> list[str]:
        """Return up to `limit` chunk IDs that sort after `after`, in order."""
        check_page_token(after)
        return await self._run_in_thread(lambda: self._list_page(after, limit))

    async def adopt(self, cluster_id: str) -> None:
        """Assign this store to a cluster. Raises: NodeForeign if it belongs to another cluster; DiskFailed."""
        await self._run_in_thread(lambda: self._adopt(cluster_id))

    async def usage(self) -> DiskUsage:
        """Return the usage to report in a heartbeat, and start a test write if one is due."""
        return await self._run_in_thread(self._read_usage)

    async def free_space(self) -> FreeSpace:
        """Return the disk's free space and the number of chunks in quarantine. Raises: DiskFailed."""
        return await self._run_in_thread(self._read_free_space)

    def close(self) -> None:
        """Wait for pending work to finish, then unlock the folder for other processes."""
        self._threads.shutdown()
        self._flush_threads.shutdown()
        self._folder.close()

    async def _run_in_thread(self, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._threads, work)

    def _report_if_hanging(self, write: Future[list[CloudError | None]]) -> None:
        """Make the node read-only, or it would keep sending healthy heartbeats while every upload waits for it."""
        if write.running():
            self._handle_os_error(OSError(errno.ETIMEDOUT, "the disk isn't responding"), writing=True)

    def _put_each(self, chunks: Sequence[ChunkData], *, may_replace: bool = True) -> list[CloudError | None]:
        """Write chunks durably, sharing flushes between them, and return None or an error for each.

        `may_replace` is False for a chunk uploaded by a client, which must not replace another intact chunk or
        resurrect one that was recently deleted.
        """
        errors: dict[int, CloudError | None] = {}
        files: dict[int, NewFile] = {}
        with contextlib.ExitStack() as locks:
            # An ID's first two characters name its subfolder. Locking in a fixed order prevents deadlocks.
            for prefix in sorted({chunk.chunk_id[:2] for chunk in chunks}):
                locks.enter_context(self._lock_subfolder(prefix))
            for index, chunk in enumerate(chunks):
                try:
                    file = self._prepare_write(chunk, may_replace=may_replace)
                except CloudError as error:
                    errors[index] = error
                else:
                    if file is not None:
                        files[index] = file
            failures = write_together(self._disk, list(files.values()), self._run_parallel)
            for index, failure in zip(files, failures, strict=True):
                if failure is not None:
                    # Release the space that `_prepare_write` reserved.
                    self._adjust_usage(chunks_delta=-1, bytes_delta=-len(chunks[index].data))
                    errors[index] = self._handle_os_error(failure, writing=True)
        return [errors.get(index) for index in range(len(chunks))]

    def _run_parallel(self, work: Callable[[T], None], items: Sequence[T]) -> None:
        """Run `work` for each item, on up to `FLUSH_THREADS` threads at a time."""
        if len(items) <= 1:
            run_sequentially(work, items)
        else:
            batches = [items[number::FLUSH_THREADS] for number in range(min(FLUSH_THREADS, len(items)))]
            list(self._flush_threads.map(partial(run_sequentially, work), batches))

    def _prepare_write(self, chunk: ChunkData, *, may_replace: bool) -> NewFile | None:
        """Reserve storage for a chunk and return the file to write, or None if the chunk is already stored.

        `may_replace` is False for a client's upload, which must not overwrite an intact chunk or bring back a recently
        deleted one.

        Raises: ChunkRefused, DiskFull, DiskFailed.
        """
        if compute_checksum(chunk.data) != chunk.checksum:
            raise ChunkRefused(chunk_id=chunk.chunk_id)
        would_undo_deletion = not may_replace and chunk.chunk_id in self._tombstones
        if would_undo_deletion:
            raise ChunkRefused(chunk_id=chunk.chunk_id)
        path = self._folder.chunk_path(chunk.chunk_id)
        with self._translate_errors(writing=True):
            if self._is_already_stored(path, chunk.checksum, may_replace=may_replace):
                # An earlier attempt may have been interrupted after its rename but before this flush.
                self._disk.fsync_folder(path.parent)
                return None
            self._reserve_space(len(chunk.data))
        temp_path = self._folder.tmp / f"{chunk.chunk_id}.{secrets.token_hex(4)}"
        return NewFile(temp_path, path, [_pack_header(chunk), chunk.data])

    def _is_already_stored(self, path: Path, checksum: str, *, may_replace: bool) -> bool:
        """Return whether this exact chunk is already stored intact. Quarantine any other file at its path.

        Raises: ChunkRefused if that file is a different intact chunk and `may_replace` is False.
        """
        if not files.exists(path):
            return False
        try:
            if self._read(path).checksum == checksum:
                return True
            if not may_replace:
                raise ChunkRefused(chunk_id=path.name)
        except ChunkMissing:
            return False
        except ChunkCorrupt:
            pass
        except OSError as error:
            # Treat an unreadable file (EIO) as damaged, so that the new chunk can replace it.
            if error.errno != errno.EIO:
                raise
            log.warning("chunk %s is no longer readable: %s", path.name, error)
        self._quarantine(path)
        return False

    def _get(self, chunk_id: str, convert: Callable[[ChunkData], T]) -> T:
        """Call `convert` with the verified chunk and return the result. Quarantine the file if it's damaged."""
        path = self._folder.chunk_path(chunk_id)
        with self._translate_errors():
            try:
                return convert(self._read(path))
            except PermissionError as error:
                raise self._describe_forbidden(error) from error
            except ChunkCorrupt:
                with self._lock_subfolder(path.parent.name):
                    # Read again under the lock: a writer may have replaced the damaged file in the meantime.
                    try:
                        return convert(self._read(path))
                    except ChunkCorrupt:
                        self._quarantine(path)
                        raise

    def _get_each(self, chunk_ids: Sequence[str], remaining_bytes: int) -> Iterator[ChunkData | CloudError]:
        """Yield each chunk or its error. `remaining_bytes` is the size limit for the response."""
        for chunk_id in chunk_ids:
            try:
                # Copy the data, because the next read may reuse its buffer.
                chunk = self._get(chunk_id, lambda read: ChunkData(read.chunk_id, bytes(read.data), read.checksum))
            except CloudError as error:
                yield error
                continue
            remaining_bytes -= len(chunk.data)
            if remaining_bytes < 0:
                raise InvalidField(field="chunk_ids", reason="must not request more data than fits in one response")
            yield chunk

    def _read(self, path: Path) -> ChunkData:
        """Read and verify a chunk. `DiskOperations.read` may later reuse the buffer that contains its data.

        Raises: ChunkMissing, ChunkCorrupt, OSError.
        """
        try:
            head, data = self._disk.read(path, HEADER.size)
        except FileNotFoundError:
            if not path.parent.is_dir():
                # The whole subfolder is missing, perhaps because the disk isn't mounted. That doesn't mean the chunk is
                # lost.
                raise
            raise ChunkMissing(chunk_id=path.name) from None
        return verify_chunk(path.name, head, data)

    def _quarantine(self, path: Path) -> None:
        """Move a file to the quarantine folder, and stop counting it as a stored chunk."""
        target = self._folder.quarantine / f"{path.name}.{secrets.token_hex(4)}"
        stored_bytes = _stored_bytes(path.stat().st_size)
        self._disk.rename(path, target)
        self._adjust_usage(chunks_delta=-1, bytes_delta=-stored_bytes)
        log.error("chunk %s is damaged; moved to %s", path.name, target)

    def _delete(self, chunk_id: str) -> bool:
        """Delete a chunk and return whether it's gone.

        No flush is needed: if the file reappears after a power failure, it will be garbage-collected again.
        """
        path = self._folder.chunk_path(chunk_id)
        with self._lock_subfolder(path.parent.name):
            # Stop a late upload by a client from bringing the chunk back.
            self._tombstones.add(chunk_id)
            try:
                stored_bytes = _stored_bytes(path.stat().st_size)
                self._disk.unlink(path)
            except FileNotFoundError:
                # If the subfolder is missing too, the disk may be unmounted and the chunk may still exist.
                return path.parent.is_dir()
            except OSError as error:
                log.warning("couldn't delete chunk %s: %s", chunk_id, error)
                return False
        self._adjust_usage(chunks_delta=-1, bytes_delta=-stored_bytes)
        self._read_only.record_space_freed()
        return True

    def _list_page(self, after: str, limit: int) -> list[str]:
        """Return up to `limit` chunk IDs after `after`, in order. There is one subfolder per ID prefix."""
        ids: list[str] = []
        first_prefix = after[:2]
        with self._translate_errors():
            # No chunk can follow the highest ID, so this request is just a probe to check that the disk is readable.
            if after == LAST_ID:
                next(self._scan_subfolder(first_prefix), None)
                return []
            for prefix in PREFIXES:
                if len(ids) < limit and prefix >= first_prefix:
                    # The cache uses this time to tell whether its listing is out of date.
                    modified_ns = (self._folder.path / prefix).stat().st_mtime_ns
                    ids += self._listings.page(
                        prefix, modified_ns, after, limit - len(ids), partial(self._list_chunk_ids, prefix)
                    )
        return ids

    def _list_chunk_ids(self, prefix: str) -> list[str]:
        return sorted(entry.name for entry in self._scan_subfolder(prefix))

    @contextlib.contextmanager
    def _lock_subfolder(self, prefix: str) -> Iterator[None]:
        """Hold a subfolder's write lock, and invalidate its cached listing afterwards."""
        with self._subfolder_locks[prefix]:
            try:
                yield
            finally:
                self._listings.record_write(prefix)

    def _scan_subfolder(self, prefix: str) -> Iterator[os.DirEntry[str]]:
        with os.scandir(f"{self._folder.path}/{prefix}") as entries:
            for entry in entries:
                if CHUNK_ID.match(entry.name) and entry.name.startswith(prefix):
                    yield entry

    def _adopt(self, cluster_id: str) -> None:
        with self._translate_errors():
            self._folder.adopt(cluster_id)

    def _read_usage(self) -> DiskUsage:
        if test_write := self._read_only.prepare_write_test():
            # Don't wait for the test write, so that heartbeats continue even if the disk hangs.
            self._threads.submit(test_write)
        problem = self._read_only.find_problem(self.used_bytes, self.capacity_bytes)
        return DiskUsage(self.used_bytes, self.chunk_count, problem)

    def _read_free_space(self) -> FreeSpace:
        with self._translate_errors():
            quarantined = sum(1 for _ in self._folder.quarantine.iterdir())
            return FreeSpace(self._disk.free_bytes(self._folder.path), quarantined)

    def _count_stored_chunks(self) -> None:
        for prefix in PREFIXES:
            for entry in self._scan_subfolder(prefix):
                try:
                    file_bytes = entry.stat(follow_symlinks=False).st_size
                    self._adjust_usage(chunks_delta=1, bytes_delta=_stored_bytes(file_bytes))
                except OSError as error:
                    # One damaged inode must not take the disk's other chunks offline.
                    log.warning("couldn't read %s: %s", entry.path, error)

    def _reserve_space(self, length: int) -> None:
        """Count a chunk before it's written, so that concurrent writers can't exceed the node's capacity.

        Raises: DiskFull, OSError.
        """
        if self._disk.free_bytes(self._folder.path) - length < self._min_free_bytes:
            self._read_only.record_no_space(length)
            raise DiskFull(node_id=self.name)
        with self._usage_lock:
            if self.used_bytes + length > self.capacity_bytes:
                self._read_only.record_no_space(length)
                raise DiskFull(node_id=self.name)
            self.used_bytes += length
            self.chunk_count += 1

    def _adjust_usage(self, chunks_delta: int, bytes_delta: int) -> None:
        with self._usage_lock:
            self.chunk_count += chunks_delta
            # The total could go negative if a file's size changed after it was counted.
            self.used_bytes = max(self.used_bytes + bytes_delta, 0)

    @contextlib.contextmanager
    def _translate_errors(self, *, writing: bool = False) -> Iterator[None]:
        """Convert OSError to DiskFull or DiskFailed. A failed write makes the node temporarily read-only."""
        try:
            yield
        except OSError as error:
            raise self._handle_os_error(error, writing=writing) from error

    def _handle_os_error(self, error: OSError, *, writing: bool) -> CloudError:
        """Log a disk error and return the error to raise. A failed write makes the node temporarily read-only."""
        if writing:
            self._read_only.record_failure(error)
        log.error("%s: %s", self._folder.path, error)
        if error.errno in FULL_ERRNOS:
            return DiskFull(node_id=self.name)
        return DiskFailed(node_id=self.name, reason=describe_os_error(error))

    def _describe_forbidden(self, error: PermissionError) -> NodeUnavailable:
        """Return the error for a chunk that this user can't read. `DiskFailed` would count an intact copy as lost."""
        command = shlex.join(["sudo", "chown", "-R", str(os.geteuid()), str(self._folder.path.resolve())])
        log.error("%s; if it belongs to another user, run: %s", error, command)
        return NodeUnavailable(node_id=self.name, reason=describe_os_error(error))


def verify_chunk(chunk_id: str, head: bytes, data: bytes | memoryview) -> ChunkData:
    """Build a chunk from a file's header and data. Raises: ChunkCorrupt if they don't match."""
    checksum = compute_checksum(data)
    if head != HEADER.pack(MAGIC, VERSION, FLAGS, len(data), bytes.fromhex(checksum)):
        raise ChunkCorrupt(chunk_id=chunk_id)
    return ChunkData(chunk_id, data, checksum)


def _pack_header(chunk: ChunkData) -> bytes:
    return HEADER.pack(MAGIC, VERSION, FLAGS, len(chunk.data), bytes.fromhex(chunk.checksum))


def _stored_bytes(file_bytes: int) -> int:
    """Return how much of a chunk file counts as used storage: everything except its header."""
    return max(file_bytes - HEADER.size, 0)
