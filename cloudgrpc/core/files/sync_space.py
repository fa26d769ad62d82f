"""Decide which of the local files that a sync replaces or deletes there is room to keep."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.files.sync import SyncItem

MAX_MARGIN_BYTES = 512 << 20


def get_margin_bytes(disk_bytes: int) -> int:
    """Return how much of a disk must stay free for other programs: 5% of it, up to MAX_MARGIN_BYTES."""
    return min(disk_bytes // 20, MAX_MARGIN_BYTES)


def choose_unkept(candidates: Iterable[SyncItem], shortfall_bytes: int) -> list[SyncItem]:
    """Return files that together cover the shortfall. The largest go first, so that as few as possible are left."""
    chosen = []
    for item in sorted(candidates, key=lambda item: item.size, reverse=True):
        if shortfall_bytes <= 0 or not item.size:
            break
        chosen.append(item)
        shortfall_bytes -= item.size
    return chosen
