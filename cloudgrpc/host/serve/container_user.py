"""Drop root in the container image, and run as the user given by PUID and PGID.

The program does this rather than the image's entry point, because `docker exec` skips the entry point. A command that
kept root would leave files behind that the server can't read.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import CONTAINER_DATA, CONTAINER_DISKS, CONTAINER_EXPORT
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import users
from cloudgrpc.errors import ServeFailed, SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.host.serve.container_files import Owner

# The user and group that the image creates.
DEFAULT_ID = 10001
MAX_ID = 2**32 - 2


def drop_root() -> None:
    """Switch to the server's user. Raises: SettingsWrong, ServeFailed."""
    if sys.platform == "win32" or os.geteuid():
        return
    _set_real_user(choose_owner(CONTAINER_DATA))
    _give_up_root()


def prepare_mounts_and_drop_root(*, has_disks: bool) -> None:
    """Give the server's user its files at startup, and switch to that user. Raises: SettingsWrong, ServeFailed."""
    # Imported here, so that other commands start faster.
    from cloudgrpc.host.serve import container_files

    if sys.platform != "win32" and not os.geteuid():
        owner = choose_owner(CONTAINER_DATA)
        _set_real_user(owner)
        container_files.hand_over_data(CONTAINER_DATA, owner)
        if has_disks:
            for disk in CONTAINER_DISKS.glob("*"):
                container_files.hand_over_disk(disk, owner)
            container_files.hand_over_export(CONTAINER_EXPORT, owner)
        _give_up_root()
    container_files.make_secrets_private(CONTAINER_DATA)


def _set_real_user(owner: Owner) -> None:
    """Keep root's privileges for now, but make `os.access` answer for the server's user. Raises: ServeFailed."""
    if sys.platform == "win32" or owner == (0, os.getgid()):
        return
    user_id, group_id = owner
    try:
        # Keep the groups from Docker's `group_add`.
        users.set_real_user(user_id, group_id, [group for group in os.getgroups() if group])
    except OSError as error:
        raise ServeFailed(
            reason=tr(
                "the container isn't allowed to switch users; add {setting} to its Compose file, or remove cap_drop",
                setting=f'user: "{user_id}:{group_id}"',
            )
        ) from error


def _give_up_root() -> None:
    users.give_up_root()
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
        raise SettingsWrong(faults=tr("{variable} must be a number, such as 1000", variable=variable))
    return int(text)
