"""Give up root for the user who owns a server's files. Files that root left behind would lock that user out."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence


def set_real_user(user_id: int, group_id: int, groups: Sequence[int] = ()) -> None:
    """Keep root's privileges for now, but make `os.access` answer for this user. Raises: OSError."""
    if sys.platform != "win32":
        os.setgroups(groups)
        os.setgid(group_id)
        os.setreuid(user_id, 0)


def give_up_root() -> None:
    """Permanently become the user given to `set_real_user`."""
    if sys.platform != "win32":
        os.setuid(os.getuid())
