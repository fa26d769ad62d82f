"""Scan local folders, and work out the remote destination of everything in them.

Symlinks are never followed, because they could point outside the folder.
"""

from __future__ import annotations

import os
import stat
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import (
    OUTSIDE_SYMLINK_MESSAGE,
    attributes_from_stat,
    is_transferable_link,
)
from cloudgrpc.client.transfers.backup_folders import OwnFolderExcludes
from cloudgrpc.client.transfers.digest_cache import get_change_token
from cloudgrpc.client.transfers.excludes import NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.local_files import find_name_error, local_fault
from cloudgrpc.client.transfers.partial_file import is_part
from cloudgrpc.common.system import files
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import CloudError, LocalFile, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence


@dataclass(frozen=True)
class LocalEntry:
    """A local file or symlink, and the folder that it belongs to."""

    path: Path
    size: int
    modified_ns: int
    folder: LocalFolder
    attributes: FileAttributes = NO_ATTRIBUTES
    # The change token from `digest_cache.get_change_token`.
    stamp: str = ""
    inode: int = 0


@dataclass(eq=False)
class LocalFolder:
    """A local folder and its remote counterpart."""

    path: Path
    name: str
    parent: LocalFolder | None
    # The remote path without a trailing slash, so the root folder is "".
    drive_path: str
    # None until the remote folder is created, and "" for the root folder.
    folder_id: str | None = None
    attributes: FileAttributes = NO_ATTRIBUTES


@dataclass
class LocalTree:
    """Files and folders to upload. Each folder is listed after its parent."""

    folders: list[LocalFolder] = field(default_factory=list)
    files: list[LocalEntry] = field(default_factory=list)
    # Symlinks that point outside the tree, special files and unfinished downloads.
    left_out: list[Path] = field(default_factory=list)
    failures: list[CloudError] = field(default_factory=list)
    excluded: list[Path] = field(default_factory=list)
    # What's wrong with each invalid name, such as "isn't valid UTF-8".
    misnamed: dict[Path, str] = field(default_factory=dict)
    # If set, names aren't validated, because the caller chooses the remote names.
    takes_any_name: bool = False

    @property
    def size(self) -> int:
        """The total size of all files in bytes."""
        return sum(file.size for file in self.files)


def plan(
    paths: Sequence[Path],
    drive_path: str,
    folder_id: str,
    is_recursive: bool,
    excludes: ExcludePatterns = NO_EXCLUDES,
    *,
    with_links: bool = False,
) -> LocalTree:
    """Collect the files and folders to upload into a remote folder.

    `drive_path` and `folder_id` identify the remote folder. `is_recursive` allows folders and includes their contents.
    See `walk` for `excludes` and `with_links`. Each folder's ignore file also applies, and backups are left out.

    Raises: UsageWrong if two paths have the same name, or for a folder without `is_recursive`; LocalFile for a path
    that doesn't exist.
    """
    target = LocalFolder(Path(), "", None, drive_path.rstrip("/"), folder_id)
    tree = LocalTree()
    names: set[str] = set()
    for path in paths:
        name = Path(os.path.abspath(path)).name  # noqa: PTH100 - resolve() would follow the link a person named
        if excludes.matches_argument(path, is_folder=path.is_dir(), is_alone=len(paths) == 1):
            tree.excluded.append(path)
            continue
        if name_key(name) in names:
            raise UsageWrong(reason=f"two items are named {name}, so one would overwrite the other")
        names.add(name_key(name))
        if not path.is_dir():
            tree.files.append(_make_entry(path, _stat(path), target))
        elif is_recursive:
            top = LocalFolder(path, name, target, f"{target.drive_path}/{name}")
            walk(top, tree, OwnFolderExcludes(excludes.with_ignore_file(path), path), with_links=with_links)
        else:
            raise UsageWrong(reason=f"{path} is a folder; add -r to upload it and its contents")
    for path, reason in tree.misnamed.items():
        tree.failures.append(LocalFile(path=path, reason=f"can't be uploaded; its name {reason}"))
    return tree


def left_out_words(path: Path, *, with_links: bool = False) -> str:
    """Return a message explaining why a path was skipped. Pass the same `with_links` as for `walk`."""
    if is_part(path.name):
        return f"{path} was skipped because it's an incomplete download"
    if with_links and path.is_symlink():
        return f"{path} {OUTSIDE_SYMLINK_MESSAGE}"
    return f"{path} is {'a symlink' if files.is_link(path) else 'not a regular file'} and was skipped"


def walk(
    top: LocalFolder, found: LocalTree, excludes: ExcludePatterns = NO_EXCLUDES, *, with_links: bool = False
) -> None:
    """Add the local folder `top` and everything below it to `found`, each folder before its contents.

    With `with_links`, symlinks that point inside `top` count as files. Other links, special files and partial files
    from unfinished downloads are added to `found.left_out`.
    """
    top.attributes = attributes_from_stat(top.path, _stat(top.path))
    pending = [(top, 0)]
    while pending:
        folder, depth = pending.pop()
        found.folders.append(folder)
        subfolders = []
        for path in _list_folder(folder, found, top.path, excludes):
            try:
                state = path.lstat()
                link_target = os.readlink(path) if stat.S_ISLNK(state.st_mode) else ""  # noqa: PTH115 - Path tidies it
            except OSError as error:
                found.failures.append(local_fault(error, path))
                continue
            is_link = with_links and link_target and is_transferable_link(link_target, depth)
            if stat.S_ISDIR(state.st_mode) and not files.is_link(state):
                drive_path = f"{folder.drive_path}/{path.name}"
                subfolders.append(
                    LocalFolder(path, path.name, folder, drive_path, attributes=attributes_from_stat(path, state))
                )
            elif (is_link or stat.S_ISREG(state.st_mode)) and not is_part(path.name):
                found.files.append(_make_entry(path, state, folder, link_target))
            else:
                found.left_out.append(path)
        pending += [(subfolder, depth + 1) for subfolder in reversed(subfolders)]


def _list_folder(folder: LocalFolder, tree: LocalTree, top: Path, excludes: ExcludePatterns) -> list[Path]:
    """Return a folder's entries sorted by name, omitting excluded entries and invalid names.

    If two names differ only in Unicode normalisation, the second counts as invalid, because the server would store it
    as a new version of the first.
    """
    try:
        with os.scandir(folder.path) as entries:
            listed = sorted((entry.name, entry.is_dir(follow_symlinks=False)) for entry in entries)
    except OSError as error:
        tree.failures.append(local_fault(error, folder.path))
        return []
    by_name: dict[str, Path] = {}
    for name, is_folder in listed:
        path = folder.path / name
        if excludes.matches(path, top, is_folder=is_folder):
            tree.excluded.append(path)
        elif tree.takes_any_name:
            by_name[name] = path
        elif reason := find_name_error(name):
            tree.misnamed[path] = reason
        elif by_name.setdefault(name_key(name), path) is not path:
            tree.misnamed[path] = "matches another file's name in a different Unicode form"
    return list(by_name.values())


def _stat(path: Path) -> os.stat_result:
    try:
        return path.stat()
    except OSError as error:
        raise local_fault(error, path) from error


def _make_entry(path: Path, state: os.stat_result, folder: LocalFolder, link_target: str = "") -> LocalEntry:
    return LocalEntry(
        path,
        state.st_size,
        state.st_mtime_ns,
        folder,
        attributes_from_stat(path, state, link_target),
        get_change_token(path, state),
        state.st_ino,
    )
