"""List the local files for fsspec's `put`, without silently leaving any out."""

from __future__ import annotations

import logging
import os
import stat
from functools import partial
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any

from fsspec.implementations.local import LocalFileSystem

from cloudgrpc.client.transfers.backup_folders import OwnFolderExcludes
from cloudgrpc.client.transfers.excludes import NO_EXCLUDES
from cloudgrpc.client.transfers.local_files import find_name_error, local_fault
from cloudgrpc.client.transfers.local_tree import left_out_words
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import CloudError, LocalFile

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.library.patterns import Info, PathPair

log = logging.getLogger("cloudgrpc")


class LocalSource(LocalFileSystem):  # type: ignore[misc]  # fsspec has no type annotations
    """The local file system for a single `put`. It records the errors that fsspec's own listing would ignore.

    A symlink to a file is followed. So is a symlink to a folder, if the caller named it or it stays inside the folder
    that's being uploaded. Backups of replaced files are left out.
    """

    cachable = False

    def __init__(self) -> None:
        super().__init__()
        self._failures: dict[str, CloudError] = {}
        # The real path of the folder that's being searched.
        self._top = Path()
        self._is_excluded: Callable[[Path], bool] = lambda _: False

    @property
    def failures(self) -> list[CloudError]:
        return list(self._failures.values())

    def find(self, path: str, *args: Any, **options: Any) -> Any:
        self._top = Path(os.path.realpath(self._strip_protocol(path)))
        top = Path(self._strip_protocol(path))
        self._is_excluded = partial(OwnFolderExcludes(NO_EXCLUDES, top).matches, top=top, is_folder=True)
        return super().find(path, *args, **options)

    def info(self, path: Any, **options: Any) -> Any:
        info = super().info(path, **options)
        return info | {"type": "directory"} if info["islink"] and os.path.isdir(info["name"]) else info  # noqa: PTH112 - Path raises without access

    def ls(self, path: str, detail: bool = False, **_: Any) -> list[Any]:
        path = self._strip_protocol(path)
        try:
            with os.scandir(path) as entries:
                infos = [self._describe(entry) for entry in entries if not self._is_excluded(Path(entry.path))]
        except NotADirectoryError:
            infos = [self.info(path)]
        except FileNotFoundError:
            raise
        except OSError as error:
            self._record(path, error)
            infos = []
        return infos if detail else [info["name"] for info in infos]

    def select_uploads(self, pairs: list[PathPair]) -> list[PathPair]:
        """Return the pairs that can be uploaded. Each of the others gets a warning or an entry in `failures`."""
        selected: list[PathPair] = []
        files_by_target: dict[str, str] = {}
        for pair in pairs:
            path = Path(pair.source)
            # A path that didn't come from a listing was named by the caller, who may want to read from a pipe.
            if pair.source in self._failures or (pair.info and not self._can_read(pair)):
                continue
            is_folder = pair.info.get("type") == "directory"
            if reason := next(filter(None, map(find_name_error, PurePosixPath(pair.target).parts[1:])), ""):
                self._failures[pair.source] = LocalFile(path=path, reason=f"can't be uploaded; its name {reason}")
            elif not is_folder and files_by_target.setdefault(name_key(pair.target), pair.source) != pair.source:
                reason = "can't be uploaded; its name matches another file's name in a different Unicode form"
                self._failures[pair.source] = LocalFile(path=path, reason=reason)
            else:
                selected.append(pair)
        return selected

    def _can_read(self, pair: PathPair) -> bool:
        path = Path(pair.source)
        try:
            if pair.info["type"] == "directory" or stat.S_ISREG(path.stat().st_mode):
                return True
        except OSError as error:
            if not os.path.islink(path):  # noqa: PTH114 - Path raises without access
                self._record(pair.source, error)
                return False
        log.warning("%s", left_out_words(path))
        return False

    def _describe(self, entry: os.DirEntry[str]) -> Info:
        is_folder = self._should_follow(Path(entry.path)) if entry.is_symlink() else entry.is_dir()
        return {"name": self._strip_protocol(entry.path), "type": "directory" if is_folder else "file"}

    def _should_follow(self, link: Path) -> bool:
        """Return whether a symlink points to a folder inside the top one, without leading back to itself."""
        target = Path(os.path.realpath(link))
        is_loop = any(Path(os.path.realpath(parent)).is_relative_to(target) for parent in link.parents)
        return os.path.isdir(target) and target.is_relative_to(self._top) and not is_loop  # noqa: PTH112

    def _record(self, path: str, error: OSError) -> None:
        self._failures[path] = local_fault(error, Path(path))
        self._failures[path].__cause__ = error
