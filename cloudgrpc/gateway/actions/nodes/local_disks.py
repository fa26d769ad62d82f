"""Check the data disks on the gateway's own machine, to tell a dead disk from a node that has merely stopped.

`setup` makes each node's folder in the data folder a symlink to its disk. The symlink survives if the disk fails, so it
identifies the disk even when the node can't start.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.core.monitoring.cluster_health import LocalDisk

if TYPE_CHECKING:
    from pathlib import Path

# A failing disk may never respond.
READ_TIMEOUT_S = 3.0


class LocalDisks:
    def __init__(self, data_folder: Path) -> None:
        self._data_folder = data_folder
        # Callers share one read per disk, so that a hung disk only blocks one thread.
        self._reads: dict[str, SingleFlight[bytes]] = {}

    async def check_disk(self, node_id: str) -> LocalDisk | None:
        """Return the state of a node's disk, or None if it isn't one of this machine's data disks."""
        link = self._data_folder / f"node_storage_{node_id}"
        if not link.is_symlink():
            return None
        folder = str(link.readlink().parent)
        read = partial(asyncio.to_thread, (link / "identity.json").read_bytes)
        try:
            await self._reads.setdefault(node_id, SingleFlight(read, READ_TIMEOUT_S)).get_result()
        except TimeoutError:
            # The disk may just be spinning up, so rely on the node's own state instead.
            return LocalDisk(folder, is_readable=None)
        except OSError:
            return LocalDisk(folder, is_readable=False)
        return LocalDisk(folder, is_readable=True)
