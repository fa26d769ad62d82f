"""An fsspec file system for `cloudgrpc://PATH` URLs. fsspec loads this module through its entry point."""

from __future__ import annotations

import errno
import io
import os
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path, PurePath, PurePosixPath
from typing import IO, TYPE_CHECKING, Any, cast

from fsspec import AbstractFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK, Callback
from fsspec.compression import compr
from fsspec.core import get_compression
from fsspec.implementations.local import LocalFileSystem
from fsspec.spec import AbstractBufferedFile
from fsspec.utils import isfilelike, stringify_path

from cloudgrpc import errors
from cloudgrpc.client.address import SHARED, SHARED_FOLDER, address_of
from cloudgrpc.client.transfers.parallel import WORKERS
from cloudgrpc.common.network.rpc import SMALL_FILE_BYTES
from cloudgrpc.library.batch_drive import BatchDrive, FilePair
from cloudgrpc.library.file_objects import FileReader, FileWriter
from cloudgrpc.library.folders import raise_first
from cloudgrpc.library.local_source import LocalSource
from cloudgrpc.library.patterns import PathPair, expand, pair_up, to_pattern

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from _typeshed import ReadableBuffer

    from cloudgrpc.library.operation import Progress
    from cloudgrpc.library.paths import StrPath
    from cloudgrpc.library.records import Entry

SCHEME = "cloudgrpc://"
WITH_HOST = re.compile(rf"{SCHEME}[^/]+:\d+(/|$)")
ERRNOS = {
    errors.Missing: errno.ENOENT,
    errors.Exists: errno.EEXIST,
    errors.FolderNotEmpty: errno.ENOTEMPTY,
    errors.NotAllowed: errno.EACCES,
    errors.NotSignedIn: errno.EACCES,
    errors.QuotaExceeded: errno.EDQUOT,
    errors.TooManyItems: errno.EDQUOT,
    errors.BadInput: errno.EINVAL,
    errors.UsageWrong: errno.EINVAL,
    errors.NameUnfit: errno.EINVAL,
    errors.FileInUse: errno.EBUSY,
    errors.TooSlow: errno.ETIMEDOUT,
}


class CachedReader(AbstractBufferedFile):  # type: ignore[misc]  # fsspec has no type annotations
    """Reads through one of fsspec's own caches, as `blockcache::` requires."""

    def __init__(self, fs: AbstractFileSystem, path: str, reader: FileReader, **options: Any) -> None:
        self._reader = reader
        super().__init__(fs, path, "rb", **{**options, "size": reader.size})

    def _fetch_range(self, start: int, end: int) -> bytes:
        self._reader.seek(start)
        return self._reader.read(max(0, end - start))


class CompressingWriter(io.BufferedIOBase):
    """A compressor wrapper that uploads the file on close. Python's compressors don't close the underlying file."""

    mode = "wb"

    def __init__(self, compressor: IO[bytes], writer: FileWriter) -> None:
        self._compressor = compressor
        self._writer = writer
        self.name = writer.name
        self.path = writer.path
        self.fs = writer.fs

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


@contextmanager
def _convert_errors() -> Iterator[None]:
    """Convert a CloudError to the OSError that fsspec users expect, such as FileNotFoundError."""
    try:
        yield
    except errors.CloudError as error:
        number = next((number for kind, number in ERRNOS.items() if isinstance(error, kind)), errno.EIO)
        if isinstance(error, errors.LocalFile) and isinstance(error.__cause__, OSError):
            number = error.__cause__.errno or number
        converted = OSError(number, str(error))
        for note in getattr(error, "__notes__", ()):
            converted.add_note(note)
        raise converted from error


class DriveFileSystem(AbstractFileSystem):  # type: ignore[misc]  # fsspec has no type annotations
    """An fsspec file system backed by a drive. It takes the same options as Drive. Listings aren't cached."""

    protocol = "cloudgrpc"
    root_marker = "/"

    @_convert_errors()
    def __init__(
        self,
        gateway: str | None = None,
        *,
        key: str | None = None,
        ca_file: StrPath | None = None,
        tls: bool = False,
        limit_bytes_s: int | None = None,
        retry_s: float | None = None,
        **options: Any,
    ) -> None:
        super().__init__(**options)
        self.drive = BatchDrive(
            gateway, key=key, ca_file=ca_file, tls=tls, limit_bytes_s=limit_bytes_s, retry_s=retry_s
        )

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(item) for item in path]
        text = path.as_posix() if isinstance(path, PurePath) else stringify_path(path)
        if WITH_HOST.match(text):
            raise ValueError(f"{text}: the URL must contain only a path; pass HOST:PORT in the gateway option")
        return str(address_of(text.removeprefix(SCHEME)))

    @classmethod
    def _parent(cls, path: str) -> str:
        return str(address_of(cls._strip_protocol(path)).parent)

    @_convert_errors()
    def info(self, path: str, **_: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        return _entry_to_info(self.drive.stat(path), path)

    @_convert_errors()
    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        path = self._strip_protocol(path)
        infos = [_entry_to_info(entry, path) for entry in self.drive.ls(path)]
        return infos if detail else [info["name"] for info in infos]

    # fsspec's versions of the next four methods swallow errors, which would make an outage look like missing data.

    def exists(self, path: str, **_: Any) -> bool:
        return self._fetch_type(path) is not None

    def isdir(self, path: str) -> bool:
        return self._fetch_type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._fetch_type(path) == "file"

    def walk(
        self, path: str, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None, **options: Any
    ) -> Any:
        return super().walk(path, maxdepth, topdown, on_error or _raise_unless_missing, **options)

    # In the next five methods, an existing name takes precedence over a glob pattern.

    def glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        stripped = self._strip_protocol(path)
        pattern = to_pattern(self, stripped)
        if pattern is None:
            matches = {stripped: self.info(stripped)} if self.exists(stripped) else {}
            return matches if options.get("detail") else list(matches)
        if str(path).endswith("/"):
            pattern += "/"
        return super().glob(pattern, maxdepth, **options)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> list[str]:
        paths = [path] if isinstance(path, str | os.PathLike) else path
        return list(expand(self, [self._strip_protocol(item) for item in paths], recursive, maxdepth))

    @_convert_errors()
    def copy(
        self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any
    ) -> None:
        pairs = pair_up(self, path1, self, path2, recursive=recursive, maxdepth=maxdepth)
        super().copy([pair.source for pair in pairs], [pair.target for pair in pairs], recursive, **options)

    @_convert_errors()
    def put(
        self,
        lpath: Any,
        rpath: Any,
        recursive: bool = False,
        callback: Callback = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        local = LocalSource()
        pairs = local.select_uploads(pair_up(local, lpath, self, rpath, recursive=recursive, maxdepth=maxdepth))
        # Batches don't support options or fsspec transactions. If either is used, every file goes through `put_file`.
        batchable = {}
        if not options and not self._intrans:
            for pair in pairs:
                source = Path(pair.source)
                if source.is_file():
                    batchable[pair.target] = FilePair(source, pair.target, source.stat().st_size)
        _transfer(pairs, batchable, self.drive.upload_pairs, self.put_file, callback, **options)
        raise_first(local.failures)

    @_convert_errors()
    def get(
        self,
        rpath: Any,
        lpath: Any,
        recursive: bool = False,
        callback: Callback = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        # Errors for names that aren't valid on the local disk. They're raised after the other files have been
        # downloaded.
        name_errors: list[errors.CloudError] = []
        pairs = pair_up(
            self, rpath, LocalFileSystem(), lpath, recursive=recursive, maxdepth=maxdepth, unfit=name_errors
        )
        # Batches need each file's size and ID. They don't support options, so if any are given, every file goes through
        # `get_file`.
        with ThreadPoolExecutor(WORKERS) as pool:
            infos = [] if options else list(pool.map(lambda pair: pair.info or self.info(pair.source), pairs))
        batchable = {
            pair.target: FilePair(Path(pair.target), pair.source, info["size"], info["id"])
            for pair, info in zip(pairs, infos, strict=False)
            if info["type"] == "file"
        }
        _transfer(pairs, batchable, self.drive.download_pairs, self.get_file, callback, **options)
        raise_first(name_errors)

    def created(self, path: str) -> Any:
        return self.info(path)["created"]

    def modified(self, path: str) -> Any:
        return self.info(path)["mtime"]

    @_convert_errors()
    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        if not create_parents:
            self.info(self._parent(path))
        self.makedirs(path)

    @_convert_errors()
    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        entry_type = self._fetch_type(path)
        if entry_type is None:
            self.drive.mkdir(self._strip_protocol(path), exist_ok=exist_ok)
        elif entry_type == "file" or not exist_ok:
            raise errors.NameTaken(name=path)

    def rmdir(self, path: str) -> None:
        if self.isfile(path):
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), path)
        self.rm_file(path)

    @_convert_errors()
    def rm_file(self, path: str) -> None:
        self.drive.remove(self._strip_protocol(path))

    @_convert_errors()
    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """Move files or folders to the trash. A folder becomes a single item, so it can be restored as a whole."""
        if maxdepth is not None:
            super().rm(path, recursive, maxdepth)
            return
        for item_path in reversed(self.expand_path(path) if path != [] else []):
            self.drive.remove(item_path, recursive=recursive)

    @_convert_errors()
    def cp_file(self, path1: str, path2: str, **_: Any) -> None:
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
        else:
            self.drive.copy(self._strip_protocol(path1), self._strip_protocol(path2), replace=True)

    @_convert_errors()
    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:  # noqa: ARG002 - a folder always moves as a whole
        """Move files or folders on the server.

        fsspec's default is to copy and then delete, which needs extra storage and loses versions and shares.
        """
        if maxdepth is not None:
            raise ValueError("mv doesn't support maxdepth because it always moves entire folders")
        if isinstance(path2, list):
            for source, target in list(zip(path1, path2, strict=True)):
                self._move_or_replace(self._strip_protocol(source), self._strip_protocol(target))
            return
        target = self._strip_protocol(path2)
        is_many = isinstance(path1, list) or to_pattern(self, self._strip_protocol(path1)) is not None
        into_folder = is_many or str(path2).endswith("/") or self.isdir(target)
        moved: set[PurePosixPath] = set()
        for source in self.expand_path(path1) if is_many else [self._strip_protocol(path1)]:
            # Skip items that have already been moved along with a parent folder.
            if source != target and moved.isdisjoint(PurePosixPath(source).parents):
                self._move_or_replace(source, f"{target}/{PurePosixPath(source).name}" if into_folder else target)
                moved.add(PurePosixPath(source))

    @_convert_errors()
    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **options: Any) -> Any:
        with self.open(path, "rb", **options) as file:
            first, last, _ = slice(start, end).indices(file.size)
            file.seek(first)
            return file.read(max(0, last - first))

    @_convert_errors()
    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **options: Any) -> None:
        with self.open(path, "xb" if mode == "create" else "wb", **options) as file:
            file.write(value)

    @_convert_errors()
    def put_file(
        self, lpath: str, rpath: str, callback: Callback = DEFAULT_CALLBACK, mode: str = "overwrite", **_: Any
    ) -> None:
        if self._intrans or not Path(lpath).is_file():
            super().put_file(lpath, rpath, callback, mode)
            return
        if_version = 0 if mode == "create" else None
        try:
            self.drive.upload(
                lpath, self._strip_protocol(rpath), if_version=if_version, progress=_adapt_callback(callback)
            )
        except errors.VersionMoved as error:
            raise errors.NameTaken(name=rpath) from error

    @_convert_errors()
    def get_file(
        self, rpath: str, lpath: Any = None, callback: Callback = DEFAULT_CALLBACK, outfile: Any = None, **options: Any
    ) -> None:
        if outfile is not None or isfilelike(lpath) or self.isdir(rpath):
            super().get_file(rpath, lpath, callback, outfile, **options)
        else:
            self.drive.download(
                self._strip_protocol(rpath),
                lpath,
                version=options.get("version", 0),
                progress=_adapt_callback(callback),
            )

    def open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: Any = None,
        compression: str | None = None,
        **options: Any,
    ) -> Any:
        # Compressed writes need a wrapper, because a compressor doesn't close the file, so it wouldn't be uploaded.
        writes_bytes = "r" not in mode and "b" in mode
        codec = get_compression(stringify_path(path), compression) if writes_bytes else None
        if not codec:
            return super().open(path, mode, block_size, cache_options, compression, **options)
        writer = super().open(path, mode, **options)
        return CompressingWriter(compr[codec](writer, mode="w"), writer)

    @_convert_errors()
    def _open(self, path: str, mode: str = "rb", *, autocommit: bool = True, version: int = 0, **options: Any) -> Any:
        """Open a file for fsspec.

        Without `autocommit`, as in a transaction, a written file is only uploaded by `commit`. Reads only go through
        one of fsspec's caches if `cache_type` is given.
        """
        try:
            file = cast("FileReader | FileWriter", self.drive.open(path, mode, version=version))
        except errors.InvalidField as error:
            if self.isdir(path):
                raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), path) from error
            raise
        file.fs = self
        if isinstance(file, FileWriter):
            file.is_deferred = not autocommit
        elif "cache_type" in options:
            return CachedReader(self, path, file, **options)
        return file

    def _fetch_type(self, path: str) -> str | None:
        try:
            return str(self.info(path)["type"])
        except FileNotFoundError:
            return None

    def _move_or_replace(self, source: str, target: str) -> None:
        """Move a file or folder, replacing the target if it's an existing file.

        In that case, the source's content becomes the target's next version and the source is moved to the trash.
        `Drive.move` never replaces anything, but fsspec users expect a move to do so.
        """
        try:
            self.drive.move(source, target)
        except errors.NameTaken:
            entry = self.drive.stat(source)
            if entry.is_folder or entry.id == self.drive.stat(target).id:
                raise
            self.drive.copy(source, target, replace=True)
            self.drive.remove(source, if_version=entry.version)


def _transfer(
    pairs: list[PathPair],
    files: dict[str, FilePair],
    transfer_batch: Callable[[list[FilePair]], None],
    transfer_one: Callable[..., None],
    callback: Callback,
    **options: Any,
) -> None:
    """Transfer the small files in batches with `transfer_batch`, then each remaining pair with `transfer_one`.

    `files` contains the pairs that can be batched if they're small enough, keyed by target path.
    """
    small = {target: file for target, file in files.items() if file.size <= SMALL_FILE_BYTES}

    # Batches also create their files' parent folders.
    covered_by_batches = set(small)
    for target in small:
        covered_by_batches.update(str(folder) for folder in PurePosixPath(target).parents)
    rest = [pair for pair in pairs if pair.target not in covered_by_batches]
    callback.set_size(len(pairs))
    transfer_batch(list(small.values()))
    callback.relative_update(len(pairs) - len(rest))
    for source, target, _ in callback.wrap(rest):
        with callback.branched(source, target) as child:
            transfer_one(source, target, callback=child, **options)


def _entry_to_info(entry: Entry, requested_path: str) -> dict[str, Any]:
    # Patterns, `walk` and pyarrow expect a name to start with the path that they asked about.
    name = entry.path
    if name.startswith(SHARED) and not requested_path.startswith(SHARED):
        name = f"{SHARED_FOLDER}/{name.removeprefix(SHARED)}".rstrip("/")
    return {
        "name": name,
        "id": entry.id,
        "type": "directory" if entry.is_folder else "file",
        "size": entry.size_bytes,
        "created": entry.created_at,
        "mtime": entry.modified_at,
        "version": entry.version,
        "checksum": entry.checksum,
        "is_damaged": entry.is_damaged,
        "is_unreadable": entry.is_unreadable,
    }


def _adapt_callback(callback: Callback) -> Progress:
    def report(done_bytes: int, total_bytes: int) -> None:
        callback.set_size(total_bytes)
        callback.absolute_update(done_bytes)

    return report


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error
