"""Prepare the container's mounts for the server's user, without changing other apps' files.

A mount may be shared with other apps, so only the entries listed here are changed. A folder around them is only changed
if it contains nothing else. Errors are ignored, because the server reports any folder that it can't use.
"""

from __future__ import annotations

import os
import stat
import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import STATE_FILE
from cloudgrpc.common.trust.private_files import LOCK_FILE
from cloudgrpc.gateway.actions.export import schedule

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

# A user ID and a group ID.
Owner = tuple[int, int]

# The entries that show that a server has used a data folder, and as which user.
DATA_MARKERS = ("secrets/digest.key", "cloudgrpc-data", "node_storage_*", "gateway.lock", STATE_FILE)
# Names that other apps use too. They're only ours if they have the same owner as a marker.
COMMON_NAMES = (".env", "config.toml", "cache/[0-9]", "cache/[0-9][0-9]", "traffic*.json", "certs", "secrets")
# Apps on a NAS often share one user, so under `serve`, these folders must also be empty or contain one of our files.
KEY_FOLDERS = {"secrets": {"digest.key", "master.key", LOCK_FILE}, "certs": {"gateway.crt", LOCK_FILE}}
# The markers come last, so that the next start can finish an interrupted run.
OWN_NAMES = (
    ".cache/cloudgrpc",
    ".config/cloudgrpc",
    ".local/state/cloudgrpc",
    "before-upgrade",
    "cloudgrpc-*.whl",
    "damaged-database-*",
    "damaged-files-*",
    "database-damaged",
    "database-tables.txt",
    "home-address",
    "reached-url",
    "metadata.sqlite3*",
    "nightly-export.json",
    "node_disk_*",
    "node_store_*.json",
    "recovery.kit",
    "recovery.lock",
    "recovery.log",
    "replaced-settings-*",
    "restore-trial-*",
    "restore-tried",
    "restored-settings",
    "serve.json.lock",
    "serve.lock",
    *DATA_MARKERS,
)
DISK_NAMES = ("node_storage_*",)
# The entries in a data folder that contain keys or personal data.
PRIVATE_NAMES = ("secrets", "certs", ".config/cloudgrpc", "metadata.sqlite3*", "before-upgrade")
# Folders that a file system or a NAS creates in an otherwise empty folder.
SYSTEM_NAMES = frozenset({"lost+found", "@eaDir", "#recycle", "@Recycle"})


def hand_over_data(folder: Path, owner: Owner) -> None:
    with suppress(OSError):
        _hand_over(folder, _list_data_entries(folder), owner)


def hand_over_disk(folder: Path, owner: Owner) -> None:
    with suppress(OSError):
        _hand_over(folder, _find(folder, DISK_NAMES), owner)


def hand_over_export(folder: Path, owner: Owner) -> None:
    with suppress(OSError):
        _hand_over(folder, schedule.list_entries(folder), owner)


def make_secrets_private(folder: Path) -> None:
    """Undo the modes 777 and 666 that a NAS applies to a whole share, because the server rejects exposed keys."""
    for data_folder in (folder, folder / "cloudgrpc-data"):
        with suppress(OSError):
            for entry in set(_find(data_folder, PRIVATE_NAMES)) & set(_list_data_entries(data_folder)):
                _make_private(entry)


def _make_private(path: Path) -> None:
    with suppress(OSError):
        mode = path.lstat().st_mode
        if mode & 0o077 and not stat.S_ISLNK(mode):
            path.chmod(mode & 0o700)
        if stat.S_ISDIR(mode):
            for child in path.iterdir():
                _make_private(child)


def _list_data_entries(folder: Path) -> list[Path]:
    user_ids = {marker.lstat().st_uid for marker in _find(folder, DATA_MARKERS)}
    common = [entry for entry in _find(folder, COMMON_NAMES) if entry.lstat().st_uid in user_ids]
    if (folder / STATE_FILE).exists():
        common = [entry for entry in common if not _has_only_foreign_keys(entry)]
        # `serve` wrote this file, but an editor may have changed its owner.
        common.append(folder / "config.toml")
    return [*common, *_find(folder, OWN_NAMES)]


def _has_only_foreign_keys(entry: Path) -> bool:
    if entry.name not in KEY_FOLDERS:
        return False
    names = {child.name for child in entry.glob("*")}
    return bool(names) and names.isdisjoint(KEY_FOLDERS[entry.name])


def _find(folder: Path, patterns: Iterable[str]) -> list[Path]:
    """Return the matching entries, except those that are reached through a symlink."""
    entries = [entry for pattern in patterns for entry in folder.glob(pattern)]
    return [entry for entry in entries if entry.parent.resolve() == folder.resolve() / entry.parent.relative_to(folder)]


def _hand_over(mount: Path, entries: list[Path], owner: Owner) -> None:
    """Change the owner of our entries, and of the folders around them that the process's real user can't write to."""
    if sys.platform == "win32":
        return
    parents = {mount / parent for entry in entries for parent in entry.relative_to(mount).parents}
    # The admin may have written the settings before the first start.
    expected = {*entries, mount / "config.toml", mount / ".env"}
    for folder in sorted({mount, *parents} - expected):
        with suppress(OSError):
            if not os.access(folder, os.R_OK | os.W_OK | os.X_OK) and _contains_only(folder, expected):
                # Keep the group, which may give other users access to the disk.
                os.lchown(folder, owner[0], -1)
    for entry in entries:
        _hand_over_tree(entry, owner)


def _contains_only(folder: Path, entries: set[Path]) -> bool:
    others = (child for child in folder.iterdir() if child not in entries and child.name not in SYSTEM_NAMES)
    return all(any(child in entry.parents for entry in entries) and _contains_only(child, entries) for child in others)


def _hand_over_tree(top: Path, owner: Owner) -> None:
    """Change the owner of a file or folder and its contents, without following symlinks."""
    if sys.platform == "win32":
        return
    with suppress(OSError):
        if top.lstat().st_uid == owner[0]:
            return
        for _, folders, files, descriptor in os.fwalk(top) if top.is_dir() else ():
            for name in (*folders, *files):
                # Skip what's unreadable, because the rest of a damaged disk is still needed.
                with suppress(OSError):
                    os.chown(name, *owner, dir_fd=descriptor, follow_symlinks=False)
        # Change `top` last, so that an interrupted run is retried at the next start.
        os.lchown(top, *owner)
