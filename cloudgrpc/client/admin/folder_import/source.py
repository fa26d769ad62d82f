"""Read the folder being imported: its files, plus any albums and other metadata that an export saved next to it."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.client.transfers import local_tree
from cloudgrpc.client.transfers.excludes import ExcludePatterns
from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree
from cloudgrpc.common.language import tr
from cloudgrpc.core.files import exported_account
from cloudgrpc.core.files.exported_account import EARLIER_FOLDER, INCOMPLETE_FOLDER, STATE_FOLDER, ExportedAccount
from cloudgrpc.core.files.import_rules import is_system_file
from cloudgrpc.errors import LocalFile, SystemUnsupported, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Collection
    from pathlib import Path, PurePath

NODE_PREFIX = "node_storage_"


class ImportExcludes(ExcludePatterns):
    """Excludes system files, and the server's own folders and exports, which have secrets and other people's files."""

    def __init__(self, own_folders: Collection[Path], *, keeps_leftovers: bool) -> None:
        super().__init__()
        self._own_folders = own_folders
        self._keeps_leftovers = keeps_leftovers

    def matches(self, path: PurePath, top: PurePath, *, is_folder: bool) -> bool:  # noqa: ARG002 - as in Excludes
        if is_folder and (path in self._own_folders or _is_node_folder(path)):
            return True
        if _is_written_by_full_export(path):
            return True
        return is_system_file(path.name) and not self._keeps_leftovers


def check_importable(folder: Path, own_folders: Collection[Path]) -> None:
    """Raise LocalFile or UsageWrong if the folder can't be imported."""
    try:
        os.scandir(folder).close()
    except OSError as error:
        raise local_fault(error, folder) from error
    if not folder.name or folder in own_folders or _is_node_folder(folder):
        raise UsageWrong(
            reason=tr("{folder} contains the server's own data; choose a folder of personal files", folder=folder)
        )
    if _is_full_export(folder):
        raise UsageWrong(
            reason=tr("{folder} is an export of an entire server; choose one account's folder inside it", folder=folder)
        )


def scan(folder: Path, excludes: ImportExcludes) -> LocalTree:
    """Scan the folder, treating it as a child of the drive's root."""
    root = LocalFolder(folder.parent, "", None, "", folder_id="")
    tree = LocalTree(takes_any_name=True)
    local_tree.walk(LocalFolder(folder, folder.name, root, ""), tree, excludes, with_links=True)
    return tree


def read_export(folder: Path) -> ExportedAccount | None:
    """Return the export metadata saved next to the folder, if any. Raises: LocalFile if it's unusable."""
    path = folder.with_name(folder.name + exported_account.SUFFIX)
    try:
        content = path.read_bytes() if os.path.isfile(path) else b""  # noqa: PTH113 - Path raises for a long name
        if b'"cloudgrpc_export"' not in content:
            return None
        exported = msgspec.json.decode(content, type=ExportedAccount)
    except (OSError, ValueError) as error:
        raise local_fault(error, path) from error
    if exported.cloudgrpc_export > exported_account.FORMAT:
        raise LocalFile(path=path, reason=tr("this export requires a newer version of CloudGrpc"))
    return exported


def check_inside(top: Path, path: Path, opened: os.stat_result) -> None:
    """Check that an open file is the one found at `path` without following symlinks. Raises: LocalFile.

    The import runs as root, and the folder's owner could replace a file or folder with a symlink after the scan.
    """
    try:
        is_inside = os.path.samestat(opened, _stat_without_symlinks(top, path))
    except OSError as error:
        raise local_fault(error, path) from error
    if not is_inside:
        raise LocalFile(path=path, reason=tr("the file was replaced during the import"))


def _stat_without_symlinks(top: Path, path: Path) -> os.stat_result:
    if sys.platform == "win32":
        raise SystemUnsupported(role="import")
    flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
    folder = os.open(top, flags)
    try:
        for name in path.relative_to(top).parts[:-1]:
            parent = folder
            folder = os.open(name, flags, dir_fd=parent)
            os.close(parent)
        return os.lstat(path.name, dir_fd=folder)
    finally:
        os.close(folder)


def _is_node_folder(folder: PurePath) -> bool:
    return folder.name.startswith(NODE_PREFIX) and os.path.lexists(folder / "identity.json")


def _is_full_export(folder: PurePath) -> bool:
    return os.path.lexists(folder / STATE_FOLDER)


def _is_written_by_full_export(path: PurePath) -> bool:
    """Return whether a whole server's export wrote this item. People may keep their own files next to those."""
    if path.name in {STATE_FOLDER, EARLIER_FOLDER, INCOMPLETE_FOLDER}:
        return _is_full_export(path.parent)
    if "@" not in path.name or not _is_full_export(path.parent):
        return False
    # Each account has a folder named after its email address, and a JSON file next to that.
    account_folder = str(path).removesuffix(exported_account.SUFFIX)
    return os.path.lexists(account_folder) and os.path.lexists(account_folder + exported_account.SUFFIX)
