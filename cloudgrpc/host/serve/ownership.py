"""Find the files on the disks that belong to another user, so that a permission error isn't mistaken for damage."""

from __future__ import annotations

import os
import shlex
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.common.language import tr
from cloudgrpc.errors import ServeFailed
from cloudgrpc.host.serve import disks
from cloudgrpc.host.serve.state import read_state

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.host.serve.options import ServeOptions


def check_disks(options: ServeOptions) -> None:
    """Check that this user can use every file in the nodes' folders. Raises: ServeFailed."""
    if sys.platform == "win32" or not os.geteuid():
        return
    known_folders = disks.list_folders(read_state(options.data_folder), options.data_folder)
    folders = list(dict.fromkeys([*options.folders, *map(Path, known_folders)]))
    if closed_folders := [folder for folder in folders if disks.is_forbidden(folder, os.R_OK)]:
        # Other programs may have files on these disks, so this one isn't recursive.
        raise ServeFailed(reason=_describe(closed_folders, flags=[]))
    if stores := [store for store in disks.find_stores(folders) if _has_forbidden_file(store)]:
        raise ServeFailed(reason=_describe(stores, flags=["-R"]))


def describe_forbidden_store(store: Path) -> str:
    """Return how to get access to a node's folder that belongs to another user, or "" if it's accessible."""
    return _describe([store], flags=["-R"]) if _is_forbidden(str(store), is_folder=True) else ""


def _has_forbidden_file(store: Path) -> bool:
    return _is_forbidden(str(store), is_folder=True) or any(
        _is_forbidden(f"{parent}/{name}", is_folder=is_folder)
        for parent, subfolders, files in os.walk(store)
        for names, is_folder in ((subfolders, True), (files, False))
        for name in names
    )


def _is_forbidden(path: str, *, is_folder: bool) -> bool:
    """Check the access too, because some file systems map owners. A path on a failing disk doesn't count."""
    access = os.R_OK | os.W_OK | os.X_OK if is_folder else os.R_OK
    with suppress(OSError):
        if sys.platform != "win32":
            return not os.access(path, access) and os.lstat(path).st_uid != os.geteuid()
    return False


def _describe(paths: Sequence[Path], flags: list[str]) -> str:
    if sys.platform == "win32" or deployment.is_container():
        return disks.describe_forbidden(paths[0])
    return tr(
        "files in {folder} belong to another user; to take ownership, run `{command}`",
        folder=paths[0],
        command=shlex.join(["sudo", "chown", *flags, f"{os.geteuid()}:{os.getegid()}", *map(str, paths)]),
    )
