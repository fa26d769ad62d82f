"""Decide whether a download may create a symlink that someone else uploaded.

Such a symlink could point to a private file on this computer, which a later upload would then send. It's therefore only
allowed to point to something that was downloaded with it.
"""

from __future__ import annotations

import os
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import is_equal, is_transferable_link

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.client.transfers.remote_entry import RemoteEntry

# Linux has the same limit.
MAX_HOPS = 40


def count_hops(link: RemoteEntry, listed: Mapping[Path, RemoteEntry]) -> int:
    """Count the symlink hops from `link` to a listed file or folder. Return 0 if it leads anywhere else."""
    for count in range(1, MAX_HOPS):
        target = listed.get(_resolve_target(link)) if is_transferable_link(link.link_target, link.depth) else None
        if target is None:
            break
        if not target.link_target:
            return count
        link = target
    return 0


def leads_to_download(link: RemoteEntry, listed: Mapping[Path, RemoteEntry], written: set[Path]) -> bool:
    """Return whether everything reachable through the symlink was just `written` or matches the server."""
    pending = [_resolve_target(link)]
    seen = set()
    while pending:
        seen.add(path := pending.pop())
        entry = listed.get(path)
        if entry is None:
            return False
        try:
            if entry.place.is_folder and not path.is_symlink():
                pending += [child for child in path.iterdir() if child not in seen]
            elif entry.place.is_folder or not (path in written or is_equal(path, entry.file)):
                return False
        except OSError:
            return False
        if entry.link_target and _resolve_target(entry) not in seen:
            pending.append(_resolve_target(entry))
    return True


def _resolve_target(link: RemoteEntry) -> Path:
    """Return the target path of a symlink that points inside the downloaded folder."""
    path = link.path.parent
    for name in PurePosixPath(link.link_target).parts:
        path = path.parent if name == os.pardir else path / name
    return path
