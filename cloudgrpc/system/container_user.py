"""Drop root in the container image, and run as the user given by PUID and PGID.

The program does this rather than the image's entry point, because `docker exec` skips the entry point. A command that
kept root would leave files behind that the server can't read.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.deployment import CONTAINER_DATA, CONTAINER_DISKS, CONTAINER_EXPORT, STATE_FILE
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

# The user and group that the image creates.
DEFAULT_ID = 10001
MAX_ID = 2**32 - 2

# If /data contains none of these, it may be a folder that was mounted by mistake, so its contents are left alone.
OWN_ENTRIES = (STATE_FILE, "secrets", "certs", "cloudgrpc-data")

Owner = tuple[int, int]


def drop_root(role: str) -> None:
    """Switch to the server's user, first giving it the folders that a server role needs. Raises: SettingsWrong."""
    if sys.platform == "win32" or os.geteuid():
        return
    owner = choose_owner(CONTAINER_DATA)
    if role in {"serve", "gateway", "node"}:
        _hand_over_data(CONTAINER_DATA, owner)
    if role == "serve":
        _hand_over_disks(owner)
    # Keep the groups from Docker's `group_add`.
    os.setgroups([group for group in os.getgroups() if group])
    os.setgid(owner[1])
    os.setuid(owner[0])
    os.environ["HOME"] = str(CONTAINER_DATA)


def choose_owner(data_folder: Path) -> Owner:
    """Return PUID and PGID. They default to the data folder's owner, unless that's root. Raises: SettingsWrong."""
    default = (DEFAULT_ID, DEFAULT_ID)
    with suppress(OSError):
        status = data_folder.stat()
        if status.st_uid:
            default = (status.st_uid, status.st_gid)
    return _read_id("PUID", default[0]), _read_id("PGID", default[1])


def _read_id(variable: str, default: int) -> int:
    text = os.environ.get(variable, "").strip() or str(default)
    if not (text.isascii() and text.isdigit() and int(text) <= MAX_ID):
        raise SettingsWrong(faults=f"environment: {variable}: must be a number, such as 1000")
    return int(text)


def _hand_over_data(folder: Path, owner: Owner) -> None:
    # If this fails, as on a read-only mount, the server reports the problem when it tries to write.
    with suppress(OSError):
        if any(os.path.lexists(folder / name) for name in OWN_ENTRIES):
            for entry in folder.iterdir():
                if entry.name != "lost+found":
                    _hand_over_tree(entry, owner)
        if folder.stat().st_uid != owner[0]:
            os.lchown(folder, *owner)


def _hand_over_disks(owner: Owner) -> None:
    """Change the owner of the nodes' folders. The disks themselves only change if root owns them, as when new."""
    for store in CONTAINER_DISKS.glob("*/node_storage_*"):
        _hand_over_tree(store, owner)
    for folder in (*CONTAINER_DISKS.glob("*"), CONTAINER_EXPORT):
        with suppress(OSError):
            if folder.lstat().st_uid == 0:
                os.lchown(folder, *owner)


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
