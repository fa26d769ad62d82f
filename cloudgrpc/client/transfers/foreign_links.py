"""Decide whether a download may create a symlink that someone else uploaded.

Such a symlink could point to a private file on this computer, which a later upload would then send. It's therefore only
allowed to point to something that was downloaded with it.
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
    """Count the symlink hops from `link` to a listed file or folder. Return 0 if it leads anywhere else."""
    for count in range(1, MAX_HOPS):
        target = listed.get(_target_of(link)) if is_kept_link(link.link_target, link.depth) else None
        if target is None:
            break
        if not target.link_target:
            return count
        link = target
    return 0


def leads_to_download(link: RemoteEntry, listed: Mapping[Path, RemoteEntry], written: set[Path]) -> bool:
    """Return whether everything reachable through the symlink was just `written` or matches the server."""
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
    """Return the target path of a symlink that points inside the downloaded folder."""
    path = link.path.parent
    for name in PurePosixPath(link.link_target).parts:
        path = path.parent if name == os.pardir else path / name
    return path
