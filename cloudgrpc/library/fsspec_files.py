"""The file objects that fsspec needs beyond those of `Drive.open`."""

from __future__ import annotations

import io
from typing import IO, TYPE_CHECKING, Any

from fsspec.spec import AbstractBufferedFile

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer
    from fsspec import AbstractFileSystem

    from cloudgrpc.library.file_objects import FileReader, FileWriter


class CachedReader(AbstractBufferedFile):  # type: ignore[misc]  # fsspec has no type annotations
    """Reads through one of fsspec's own caches, as `blockcache::` requires."""

    def __init__(self, fs: AbstractFileSystem, path: str, reader: FileReader, **options: Any) -> None:
        self._reader = reader
        super().__init__(fs, path, "rb", **{**options, "size": reader.size})

    def _fetch_range(self, start: int, end: int) -> bytes:
        self._reader.seek(start)
        return self._reader.read(max(0, end - start))


class CompressingWriter(io.BufferedIOBase):
    """Stores its file when it is closed. Python's compressors leave the file below them open."""

    mode = "wb"

    def __init__(self, compressor: IO[bytes], writer: FileWriter) -> None:
        self._compressor, self._writer = compressor, writer
        self.name, self.path, self.fs = writer.name, writer.path, writer.fs

    def writable(self) -> bool:
        return True

    def write(self, data: ReadableBuffer) -> int:
        return self._compressor.write(data)

    def tell(self) -> int:
        return self._compressor.tell()

    def close(self) -> None:
        super().close()
        if not self._writer.closed:
            with self._writer:
                self._compressor.close()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind:
            self._compressor.close()
            self._writer.discard()
        self.close()
