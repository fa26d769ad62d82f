"""Decide which of the local files that a sync replaces or deletes there is room to keep."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.core.files.sync import SyncItem

MAX_MARGIN_BYTES = 512 << 20


def get_margin_bytes(disk_bytes: int) -> int:
    """Return how much of a disk must stay free for other programs: 5% of it, up to MAX_MARGIN_BYTES."""
    return min(disk_bytes // 20, MAX_MARGIN_BYTES)


def choose_unkept(candidates: Iterable[SyncItem], shortfall_bytes: int) -> list[SyncItem]:
    """Return files that together cover the shortfall. The largest go first, so that as few as possible are lost."""
    chosen = []
    for item in sorted(candidates, key=lambda item: item.size, reverse=True):
        if shortfall_bytes <= 0 or not item.size:
            break
        chosen.append(item)
        shortfall_bytes -= item.size
    return chosen


def choose_unkept_on_target_disk(
    replaced: Sequence[SyncItem],
    deleted: Sequence[SyncItem],
    *,
    transfer_bytes: int,
    free_bytes: int,
    margin_bytes: int,
) -> list[SyncItem]:
    """Return the files that can't be kept on the disk that also receives the transfer.

    Deletions come last, so only replaced files can make room for the transfer itself. Each of those frees its space
    only once its successor is complete.
    """
    chosen = []
    if transfer_bytes > free_bytes:
        largest_bytes = max((item.size for item in replaced), default=0)
        chosen = choose_unkept(replaced, transfer_bytes + largest_bytes - free_bytes)
    chosen_keys = {item.key for item in chosen}
    others = [item for item in (*replaced, *deleted) if item.key not in chosen_keys]
    shortfall_bytes = transfer_bytes + margin_bytes - free_bytes - sum(item.size for item in chosen)
    return chosen + choose_unkept(others, shortfall_bytes)
