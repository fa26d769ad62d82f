"""Decide which symbolic links of other people a download may create.

Such a link could lead to a private file of this computer, which a later upload would then send. So it may lead only to
what was downloaded with it.
"""

from __future__ import annotations

import os
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import is_equal, is_kept_link

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.client.transfers.remote_entry import RemoteEntry

# Linux has the same limit.
MAX_HOPS = 40


def hops(link: RemoteEntry, listed: Mapping[Path, RemoteEntry]) -> int:
    """Return how many links lead from `link` to a listed file or folder, or 0 if it leads anywhere else."""
    for count in range(1, MAX_HOPS):
        target = listed.get(_target_of(link)) if is_kept_link(link.link_target, link.depth) else None
        if target is None:
            break
        if not target.link_target:
            return count
        link = target
    return 0


def leads_to_download(link: RemoteEntry, listed: Mapping[Path, RemoteEntry], written: set[Path]) -> bool:
    """Return whether all that the link would lead to was just `written`, or equals what the drive has there."""
    waiting = [_target_of(link)]
    seen = set()
    while waiting:
        seen.add(path := waiting.pop())
        entry = listed.get(path)
        if entry is None:
            return False
        try:
            if entry.place.is_folder and not path.is_symlink():
                waiting += [inner for inner in path.iterdir() if inner not in seen]
            elif entry.place.is_folder or not (path in written or is_equal(path, entry.file)):
                return False
        except OSError:
            return False
        if entry.link_target and _target_of(entry) not in seen:
            waiting.append(_target_of(entry))
    return True


def _target_of(link: RemoteEntry) -> Path:
    """Return where a link that stays within its download leads."""
    path = link.path.parent
    for name in PurePosixPath(link.link_target).parts:
        path = path.parent if name == os.pardir else path / name
    return path
