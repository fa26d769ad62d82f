"""The file objects that `Drive.open` returns."""

from __future__ import annotations

import inspect
import io
import opcode
import sys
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
        # A file that's opened while an exception is being handled, such as an error report, isn't affected by it.
        self._earlier_exception = sys.exception()

    @property
    def name(self) -> str:
        return self.path

    def close(self) -> None:
        is_failing = sys.exception() is not None and sys.exception() is not self._earlier_exception
        if is_failing and _is_leaving_failed_block():
            self.discard()
        elif not self.is_deferred:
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
        # `close` can't always tell, because an `ExitStack` or an `async with` calls this indirectly.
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
    """Writes text to a FileWriter. A plain wrapper would upload a file that's never closed, once it's collected."""

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind and isinstance(self.buffer, FileWriter):
            self.buffer.discard()
        self.close()

    def __del__(self) -> None:
        pass


def _is_leaving_failed_block() -> bool:
    """Return whether the caller is being run by the `__exit__` of a `with` block that raised an exception.

    fsspec, pandas and text wrappers close a file from their own `__exit__`, without passing on the exception. Only the
    instruction that the interpreter is running tells that apart from a `close()` in an `except` or `finally` clause.
    """
    frame = inspect.currentframe()
    while frame and frame.f_code.co_code[frame.f_lasti] != opcode.opmap["WITH_EXCEPT_START"]:
        frame = frame.f_back
    return frame is not None
