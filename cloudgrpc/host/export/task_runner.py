"""Carry out an export plan: archive obsolete files, create folders and write files using several threads."""

from __future__ import annotations

import os
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import restore
from cloudgrpc.client.transfers.partial_file import part_of
from cloudgrpc.common.network.rpc import BATCH_FILES
from cloudgrpc.common.system import clock
from cloudgrpc.config import MIB
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.exported_account import SUFFIX
from cloudgrpc.gateway.meta.export.snapshot import ExportAction
from cloudgrpc.host.export.file_writer import capture_failure, make_partial_file_name
from cloudgrpc.host.export.target import PARTIAL

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from concurrent.futures import Future

    from cloudgrpc.gateway.meta.export.index import ExportIndex, IndexedFile
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot, ExportTask, StoredExtent
    from cloudgrpc.host.export.file_writer import Batch, BatchResult, BatchWriter, ExportFailure
    from cloudgrpc.host.export.planning import ExportPlan
    from cloudgrpc.host.export.target import ExportTarget

# One thread can read while another decrypts and a third waits for the disk. More threads would cause seeking on a hard
# disk.
THREADS = 3

# The size at which a batch is closed. All files in a batch share one flush.
BATCH_BYTES = 32 * MIB

# How often the index is saved. After a crash, files written since the last save are compared by digest.
INDEX_INTERVAL_S = 10.0


@dataclass
class ExportResult:
    """The result of an export. `earlier` is the dated folder, or "" if nothing was moved there."""

    written_files: int = 0
    written_bytes: int = 0
    earlier: str = ""
    failures: list[ExportFailure] = field(default_factory=list)

    # True if the server had further changes whose metadata couldn't be read.
    is_outdated: bool = False

    # The restore point that the admin chose, or "" for the current files.
    restore_point: str = ""

    # The names of the timelines that have, or may have, files that the export lacks.
    other_timelines: list[str] = field(default_factory=list)

    @property
    def has_own_files(self) -> bool:
        """Whether every file of the exported timeline or restore point was written."""
        return not (self.failures or self.is_outdated)

    @property
    def is_complete(self) -> bool:
        return self.has_own_files and not (self.other_timelines or self.restore_point)


def apply(
    plan: ExportPlan, snapshot: ExportSnapshot, target: ExportTarget, index: ExportIndex, writer: BatchWriter
) -> ExportResult:
    """Bring a prepared target up to date. Raises: the same as `BatchWriter.write`."""
    outcome = ExportResult()

    # Delete the partial files that no task will resume, because the plan counted the space of all partial files as
    # available.
    _delete_partial_files(target, excluded=snapshot.tasks(ExportAction.FILE))

    # Remove files from the index before rewriting them, so that it never lists a path whose content has changed, even
    # after a crash.
    index.remove(task.path for task in snapshot.tasks(ExportAction.FILE))
    for path in map(os.fsdecode, snapshot.iter_obsolete_paths()):
        with capture_failure(path, outcome.failures):
            target.archive(path)
    for owner, path in plan.folders.items():
        with capture_failure(path, outcome.failures), target.folder(path, create=True):
            _write_account_file(target, path + SUFFIX, snapshot.build_account_file(owner).encode())
    for task in snapshot.tasks(ExportAction.FOLDER):
        with capture_failure(task.path, outcome.failures):
            target.make_folder(task.path)

    _write_files(snapshot, index, writer, outcome)

    # Set folder modification times last, because adding a file changes them.
    for task in snapshot.tasks(ExportAction.FOLDER):
        with capture_failure(task.path, failures=[]), target.entry(task.path) as folder:
            restore(folder, FileAttributes(task.entry.modified_ns))
    _delete_partial_files(target, excluded=())
    if target.has_folder(target.dated_folder):
        outcome.earlier = target.dated_folder
    outcome.failures.sort(key=lambda failure: failure.path)
    return outcome


def _delete_partial_files(target: ExportTarget, excluded: Iterable[ExportTask]) -> None:
    with target.folder(PARTIAL) as folder:
        unwanted = {path.name for path in folder.iterdir()}
        if unwanted:
            unwanted.difference_update(make_partial_file_name(target, task) for task in excluded)
        for name in unwanted:
            (folder / name).unlink()


def _write_account_file(target: ExportTarget, path: str, content: bytes) -> None:
    with target.entry(path) as existing, target.folder(PARTIAL) as folder:
        if not existing.is_symlink() and existing.is_file() and existing.read_bytes() == content:
            return
        with part_of(folder / "account", file_id="", version=0, is_private=True) as part:
            part.start_over()
            part.write(memoryview(content))
            target.set_owner(part.handle)
            target.archive(path)
            part.rename_to(existing)


def _write_files(snapshot: ExportSnapshot, index: ExportIndex, writer: BatchWriter, outcome: ExportResult) -> None:
    unindexed: list[IndexedFile] = []
    indexed_at = clock.monotonic()
    with ThreadPoolExecutor(THREADS, thread_name_prefix="export") as pool:
        try:
            for result in _run_batches(pool, writer, _iter_batches(snapshot)):
                outcome.written_files += result.written_files
                outcome.written_bytes += result.written_bytes
                outcome.failures += result.failures
                unindexed += result.done
                if clock.monotonic() - indexed_at > INDEX_INTERVAL_S:
                    index.add(unindexed)
                    unindexed.clear()
                    indexed_at = clock.monotonic()
        finally:
            writer.cancelled.set()
    index.add(unindexed)


def _run_batches(pool: ThreadPoolExecutor, writer: BatchWriter, batches: Iterator[Batch]) -> Iterator[BatchResult]:
    """Yield the result of each batch. Unlike `pool.map`, this only keeps a few batches in memory."""
    running: set[Future[BatchResult]] = set()
    for batch in batches:
        if len(running) == THREADS:
            finished, running = wait(running, return_when=FIRST_COMPLETED)
            yield from (future.result() for future in finished)
        running.add(pool.submit(writer.write, batch))
    yield from (future.result() for future in running)


def _iter_batches(snapshot: ExportSnapshot) -> Iterator[Batch]:
    batch: list[tuple[ExportTask, list[StoredExtent]]] = []
    size_bytes = 0
    for task in snapshot.tasks(ExportAction.FILE):
        batch.append((task, snapshot.list_extents(task.entry.version_id)))
        size_bytes += task.entry.size_bytes
        if len(batch) == BATCH_FILES or size_bytes >= BATCH_BYTES:
            yield batch
            batch = []
            size_bytes = 0
    if batch:
        yield batch
