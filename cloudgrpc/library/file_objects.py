"""The file objects that `Drive.open` returns."""

from __future__ import annotations

import io
import warnings
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.remote_file import RemoteFile


class FileReader(io.BufferedReader):
    """A file that is open for reading. `size` is its length in bytes."""

    # The fsspec file system that opened the file.
    fs: object = None

    def __init__(self, raw: RemoteFile) -> None:
        super().__init__(raw)
        self.path = raw.name
        self.size = raw.size


class FileWriter(io.BufferedWriter):
    """A file that is open for writing. The content is buffered in a temporary file, and `close` uploads it.

    Nothing is uploaded if a `with` block raises an exception, or if a file opened with `Drive.open` is never closed.
    """

    mode = "wb"
    # The fsspec file system that opened the file.
    fs: object = None

    def __init__(self, path: str, store: Callable[[int], object]) -> None:
        """Create the temporary file. `store` is called with its file descriptor to upload the content."""
        import tempfile

        super().__init__(tempfile.TemporaryFile(buffering=0))  # noqa: SIM115 - closed with this object
        self.path = path
        self._store = store
        # If set, `close` leaves the file open until `commit` or `discard` is called.
        self.is_deferred = False

    @property
    def name(self) -> str:
        return self.path

    def close(self) -> None:
        if not self.is_deferred:
            self.commit()

    def commit(self) -> None:
        """Upload the content as the file's next version, and close the file."""
        if not self.closed:
            try:
                self.flush()
                self._store(self.fileno())
            finally:
                self.discard()

    def discard(self) -> None:
        """Close the file without uploading anything."""
        self.raw.close()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind:
            self.discard()
        self.close()

    def _dealloc_warn(self, _: object) -> None:
        """Suppress the warning when a text wrapper is garbage-collected while its deferred file is still open."""

    def __del__(self) -> None:
        if self.fs is not None and not self.is_deferred:
            # fsspec relies on this commit, because its compressors don't close the underlying file.
            self.commit()
        elif not self.closed:
            self.discard()
            warnings.warn(f"{self.name} wasn't saved because it was never closed", RuntimeWarning, stacklevel=1)


class TextWriter(io.TextIOWrapper):
    """Writes text to a FileWriter. After an exception, a plain wrapper would close the writer and upload a partial
    file.
    """

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind and isinstance(self.buffer, FileWriter):
            self.buffer.discard()
        self.close()

    def __del__(self) -> None:
        pass
