"""Write a batch of files to the export folder.

Each file is written as a partial file, verified against its digest and flushed. Only then is the existing file at that
path moved to the dated folder (earlier/DATE/) and the new file renamed into place. This way, a crash at any point can't
lose either version.
"""

from __future__ import annotations

import errno
import os
import threading
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.transfers.attributes import restore
from cloudgrpc.client.transfers.local_files import has_content
from cloudgrpc.client.transfers.partial_file import WRITE_BYTES, make_partial_name, part_of
from cloudgrpc.common.system import flushing
from cloudgrpc.common.system.shared_flush import flush_all
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.errors import BackupUnreadable, ChunkCorrupt, ChunkMissing, KeyDamaged, LocalFile, MasterKeyMissing
from cloudgrpc.gateway.actions.export.stored_chunks import ChunkRequest
from cloudgrpc.gateway.meta.export.index import IndexedFile
from cloudgrpc.host.export.file_comparison import change_token, has_same_content, is_exported_as_link
from cloudgrpc.host.export.target import INCOMPLETE, PARTIAL

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.transfers.partial_file import PartialFile
    from cloudgrpc.gateway.meta.export.snapshot import ExportTask, StoredEntry, StoredExtent
    from cloudgrpc.host.export.source import ChunkResult, ContentKeys, ExportSource
    from cloudgrpc.host.export.target import ExportTarget

    Batch = Sequence[tuple[ExportTask, list[StoredExtent]]]

# Errors that affect the whole disk, and so abort the export. Any other error only fails one file.
FATAL_ERRNOS = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO, errno.ENOTCONN, errno.ENODEV})

# Errors that mean a chunk is lost, so waiting won't help.
DATA_LOSS_CODES = frozenset({ChunkMissing.code, ChunkCorrupt.code})


@dataclass(frozen=True)
class ExportFailure:
    """A file that wasn't exported, and its error code. `salvaged` is the path to its readable parts, if any."""

    path: str
    code: str
    detail: str = ""
    salvaged: str = ""


@dataclass
class BatchResult:
    done: list[IndexedFile] = field(default_factory=list)
    failures: list[ExportFailure] = field(default_factory=list)
    written_files: int = 0
    written_bytes: int = 0


@dataclass
class _Transfer:
    """A partial file and the chunks it still needs.

    `gap_bytes` is the number of unreadable bytes that follow the data written so far.
    """

    task: ExportTask
    digest: str
    part: PartialFile
    requests: list[ChunkRequest]
    error_code: str = ""
    gap_bytes: int = 0

    def fill_gap(self) -> None:
        """Write zeros in place of the unreadable bytes.

        This is deferred until readable data follows, so a completely lost file costs nothing.
        """
        while self.gap_bytes:
            length = min(self.gap_bytes, WRITE_BYTES)
            self.part.write(memoryview(bytes(length)))
            self.gap_bytes -= length


@contextmanager
def capture_failure(path: str, failures: list[ExportFailure]) -> Iterator[None]:
    """Append errors that only affect this path to `failures` instead of raising them."""
    try:
        yield
    except (KeyDamaged, MasterKeyMissing) as error:
        failures.append(ExportFailure(path, error.code))
    except OSError as error:
        if error.errno in FATAL_ERRNOS:
            raise
        failures.append(ExportFailure(path, LocalFile.code, detail=describe_os_error(error)))


def make_partial_file_name(target: ExportTarget, task: ExportTask) -> str:
    return make_partial_name(target.rules.sanitise(task.entry.version_id), task.entry.entry_id, version=0)


class BatchWriter:
    """Writes batches, and is thread-safe. Setting `cancelled` interrupts each thread at its next chunk."""

    def __init__(self, source: ExportSource, target: ExportTarget, keys: ContentKeys, meter: Meter) -> None:
        self.cancelled = threading.Event()
        self._source = source
        self._target = target
        self._keys = keys
        self._meter = meter

    def write(self, batch: Batch) -> BatchResult:
        """Bring the files in the batch up to date.

        Raises: OSError and LocalFile for disk errors, and any error from the gateway.
        """
        result = BatchResult()
        retry_paths = self._write_files(batch, result)
        # A power failure can leave corrupt data in a partial file. Any such file has now been emptied, so try it once
        # more.
        self._write_files([(task, extents) for task, extents in batch if task.path in retry_paths], result)
        for path in {file.path.rpartition("/")[0] for file in result.done}:
            with self._target.folder(path) as folder:
                flushing.flush_folder(folder)
        for _ in batch:
            self._meter.file_done()
        return result

    def _write_files(self, batch: Batch, result: BatchResult) -> set[str]:
        """Write the files, and return the paths of any that were resumed from a corrupt partial file."""
        with self._target.folder(PARTIAL) as folder, ExitStack() as parts:
            transfers = []
            for task, extents in batch:
                if not task.entry.has_version_row:
                    # A file's version row can only be missing in a salvaged snapshot.
                    result.failures.append(ExportFailure(task.path, BackupUnreadable.code))
                    continue
                with capture_failure(task.path, result.failures):
                    if self._finish_without_chunks(task):
                        self._meter.kept(task.entry.size_bytes)
                        result.done.append(self._make_index_entry(task))
                        # The plan counts a new symlink as a file to write.
                        if not task.former_path:
                            result.written_files += 1
                            result.written_bytes += task.entry.size_bytes
                        continue
                    name = folder / self._target.rules.sanitise(task.entry.version_id)
                    part = parts.enter_context(part_of(name, task.entry.entry_id, version=0))
                    transfers.append(self._start_transfer(task, extents, part))
            resumed = {transfer.task.path for transfer in transfers if transfer.part.size}
            received = self._receive_all(transfers, result.failures)
            flush_all([transfer.part.handle for transfer in received])

            corrupt_paths = set()
            for transfer in received:
                path = transfer.task.path
                with capture_failure(path, result.failures):
                    if path in resumed and not transfer.error_code and transfer.part.checksum != transfer.digest:
                        self._meter.kept(-transfer.part.size)
                        transfer.part.start_over()
                        corrupt_paths.add(path)
                    else:
                        self._finish(transfer, result)
            return corrupt_paths

    def _finish_without_chunks(self, task: ExportTask) -> bool:
        """Finish a file that's a symlink or whose content is already on the target. Otherwise return False."""
        target = self._target
        is_link = is_exported_as_link(target, task)
        if not (task.former_path or is_link):
            return False
        with target.entry(task.path) as destination:
            if task.former_path != task.path:
                archived_path = f"{target.dated_folder}/{task.former_path}"
                if is_link:
                    target.archive(task.path)
                    destination.symlink_to(task.entry.link_target)
                elif has_same_content(target, archived_path, task, self._keys):
                    target.archive(task.path)
                    target.unarchive(task.former_path, destination)
                else:
                    return False
            if is_link:
                restore(destination, _export_attributes(task.entry))
                return True
            # Use a descriptor, because setting the mode by path would follow a symlink that someone has just put there.
            descriptor = os.open(destination, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
            restore(descriptor, _export_attributes(task.entry))
            os.close(descriptor)
        return True

    def _start_transfer(self, task: ExportTask, extents: list[StoredExtent], part: PartialFile) -> _Transfer:
        """Keep the complete chunks written by an interrupted run, and request the rest."""
        cipher = self._keys.seal(task.account_id, task.entry)
        requests: list[ChunkRequest] = []
        kept_bytes = 0
        for extent in extents:
            if not requests and kept_bytes + extent.length <= part.unread:
                kept_bytes += extent.length
            else:
                requests.append(ChunkRequest(extent, cipher))
        if part.unread:
            os.ftruncate(part.handle, kept_bytes)
            part.read_again(self._meter.kept)
        return _Transfer(task, self._keys.digest(task.account_id, task.entry), part, requests)

    def _receive_all(self, transfers: list[_Transfer], failures: list[ExportFailure]) -> list[_Transfer]:
        """Fill the partial files from a single chunk stream, and return the transfers that the disk accepted."""
        received = []
        requests = [request for transfer in transfers for request in transfer.requests]
        with closing(self._source.read(requests)) as chunks:
            for transfer in transfers:
                own_chunks = zip(transfer.requests, chunks, strict=False)
                with capture_failure(transfer.task.path, failures):
                    for request, chunk in own_chunks:
                        self._append(transfer, request.extent.length, chunk)
                    transfer.part.set_attributes(_export_attributes(transfer.task.entry))
                    self._target.set_owner(transfer.part.handle)
                    received.append(transfer)
                    continue
                # The disk rejected the file, as FAT does at 4 GB. Skip its remaining chunks to reach those of the next
                # file.
                transfer.part.start_over()
                for request, _ in own_chunks:
                    self._meter.kept(request.extent.length)
            # Read to the end of the stream, so that the gateway counts the call as finished rather than cancelled.
            next(chunks, None)
        return received

    def _append(self, transfer: _Transfer, length: int, chunk: ChunkResult) -> None:
        if self.cancelled.is_set():
            raise KeyboardInterrupt
        if isinstance(chunk, str):
            transfer.error_code = chunk
            transfer.gap_bytes += length
        else:
            transfer.fill_gap()
            for piece in chunk:
                transfer.part.write(piece)
        self._meter.moved(length)

    def _finish(self, transfer: _Transfer, result: BatchResult) -> None:
        """Rename a flushed partial file into place if it's intact. Otherwise record a failure."""
        task = transfer.task
        part = transfer.part
        # A digest that was only reported by a client may be wrong. The encryption has still authenticated every chunk.
        is_verified = part.checksum == transfer.digest or bool(task.entry.claimed_by)
        if transfer.error_code or not is_verified or part.size != task.entry.size_bytes:
            code = transfer.error_code or ChunkCorrupt.code
            result.failures.append(ExportFailure(task.path, code, salvaged=self._salvage(transfer, code)))
            return
        self._move_into_place(part, task.path)
        result.done.append(self._make_index_entry(task))
        result.written_files += 1
        result.written_bytes += part.size

    def _salvage(self, transfer: _Transfer, code: str) -> str:
        """Keep the readable parts of a damaged file, since a video with a gap still plays. Return the path or ""."""
        part = transfer.part
        if code not in DATA_LOSS_CODES or not part.size:
            part.start_over()
            return ""
        folder, _, name = transfer.task.path.rpartition("/")
        marked_name = self._target.rules.sanitise(f"{name}.{INCOMPLETE}")
        path = f"{INCOMPLETE}/{folder}/{marked_name}"
        with self._target.entry(path, create=True) as existing:
            is_already_saved = has_content(existing, part.size, part.checksum, on_read=lambda _: None)
        if is_already_saved:
            part.start_over()
        else:
            self._move_into_place(part, path)
        return path

    def _move_into_place(self, part: PartialFile, path: str) -> None:
        with self._target.entry(path) as destination:
            if os.path.lexists(destination):
                self._target.archive(path)
            part.rename(destination)

    def _make_index_entry(self, task: ExportTask) -> IndexedFile:
        with self._target.entry(task.path) as entry_path:
            return IndexedFile(task.entry.version_id, task.path, change_token(task.entry, entry_path.lstat()))


def _export_attributes(file: StoredEntry) -> FileAttributes:
    """Return a file's time and mode, adjusted so that the owner can always read it and no one else can write."""
    mode = None if file.mode is None else (file.mode & 0o755) | 0o400
    return FileAttributes(file.modified_ns, mode)
