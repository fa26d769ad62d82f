"""Download small files in batches.

One request fetches dozens of files, which are flushed together and then renamed into place. Any file that fails here
falls back to an individual download, which resumes, retries and reports the error.
"""

from __future__ import annotations

import threading
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.client.transfers.attributes import download_attributes
from cloudgrpc.client.transfers.batches import TIMEOUT_S
from cloudgrpc.client.transfers.file_download import Downloaded
from cloudgrpc.client.transfers.local_files import destination
from cloudgrpc.client.transfers.partial_file import part_of
from cloudgrpc.client.transfers.retries import AWAY, HOPELESS
from cloudgrpc.common.system.flushing import flush_folder
from cloudgrpc.common.system.shared_flush import flush_all
from cloudgrpc.errors import CallTooSlow, CloudError, LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.partial_file import PartialFile, Replace
    from cloudgrpc.client.transfers.retries import Calls

# Maximum number of batches with open files, because macOS limits a process to 256 file descriptors.
MAX_WRITERS = 2


class BatchDownloads:
    """Downloads batches of small files. Thread-safe."""

    def __init__(self, session: Session, calls: Calls) -> None:
        self._session = session
        self._calls = calls
        # Set to False if the connection is too slow for batches.
        self._is_possible = True
        self._writers = threading.Semaphore(MAX_WRITERS)
        # Create files in one thread at a time. Threads that switch at every system call only slow each other down.
        self._creating = threading.Lock()

    def run(self, files: Sequence[tuple[pb.FileEntry, Path]], replace: Replace) -> list[Downloaded | CloudError | None]:
        """Download each file to its path. A result of None means the file must be downloaded individually."""
        if not files or not self._is_possible:
            return [None] * len(files)
        try:
            fetched = self._calls.call_with_retries(lambda: self._fetch([file for file, _ in files]), AWAY)
        except CloudError as error:
            if isinstance(error, CallTooSlow):
                self._is_possible = False
            # A fatal error, such as an expired session, would also make each individual download fail.
            return [error if isinstance(error, HOPELESS) else None] * len(files)
        written: dict[Path, Downloaded] = {}
        with self._writers, suppress(OSError, LocalFile):
            written = self._write(
                {path: fetched[file.file_id] for file, path in files if file.file_id in fetched}, replace
            )
        return [written.get(path) for _, path in files]

    def _fetch(self, files: Sequence[pb.FileEntry]) -> dict[str, pb.DownloadedFile]:
        """Fetch the files in one request and return them by file ID. The response may omit some files.

        The request is registered with `self._calls` so that Ctrl-C can cancel it.
        """
        if self._calls.limit:
            self._calls.limit.wait_in_steps(sum(file.file_size for file in files))
        request = pb.DownloadFilesRequest(session_token=self._session.token, file_ids=[file.file_id for file in files])
        future = self._session.gateway.files.DownloadFiles.future(request, timeout=TIMEOUT_S)
        with self._calls.track_call(future):
            try:
                return {file.file_id: file for file in future.result().files}
            except grpc.RpcError as failure:
                raise self._session.gateway.error_of(failure) from failure

    def _write(self, files: dict[Path, pb.DownloadedFile], replace: Replace) -> dict[Path, Downloaded]:
        """Write hidden partial files, flush them together, and only then rename them into place.

        This ensures that a power cut never leaves an incomplete file under its final name. Files with an invalid path
        or a wrong checksum are omitted from the result.
        """
        with ExitStack() as stack:
            with self._creating:
                parts = {path: part for path, file in files.items() if (part := _write_partial(stack, path, file))}
            _flush(list(parts.values()))
            with self._creating:
                for path, part in list(parts.items()):
                    try:
                        part.rename(path, replace)
                    except OSError, LocalFile:
                        del parts[path]
                stack.close()
        # Flush each folder once to make the renames durable.
        for path in {path.parts[:-1]: path for path in parts}.values():
            flush_folder(path.parent)
        return {
            path: Downloaded(path, part.checksum, part.size, files[path].info.version, kept_bytes=0)
            for path, part in parts.items()
        }


def _write_partial(stack: ExitStack, path: Path, file: pb.DownloadedFile) -> PartialFile | None:
    """Write a fetched file to a hidden partial file next to `path`, kept open until `stack` closes.

    Returns the partial file, or None if the path isn't writable or the checksum doesn't match.

    Raises: OSError.
    """
    info = file.info
    try:
        attributes = download_attributes(destination(path, None), info)
        part = stack.enter_context(part_of(path, file.file_id, info.version, is_private=attributes.mode is not None))
    except LocalFile:
        return None
    # Discard any data left by an earlier download, since we already have the full content.
    if part.unread:
        part.start_over()
    part.write(memoryview(file.content))
    if (part.size, part.checksum) != (info.file_size, info.checksum):
        part.start_over()
        return None
    part.set_attributes(attributes)
    return part


def _flush(parts: Sequence[PartialFile]) -> None:
    try:
        flush_all([part.handle for part in parts])
    except OSError:
        for part in parts:
            # Discard the partial file's data so that it's downloaded again. After a failed flush, a second flush of the
            # same data may report success without writing it.
            part.start_over()
        raise
