"""Wait for a disk to store the first recovery code's kit. Until one has, that code can't recover any uploads."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.common.system import locks
from cloudgrpc.common.trust.newer_codes import NODE_FOLDER_PREFIX, NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import secrets_folder

if TYPE_CHECKING:
    from cloudgrpc.config import Config

# A node gets the kit with its next heartbeat, once the gateway has noticed the code.
MAX_HEARTBEATS = 3
POLL_INTERVAL_S = 0.1


def wait_until_stored(config: Config) -> None:
    """Call this before confirming a code, which lets uploads start. Raises: SettingsWrong, LocalFile.

    Only this machine's running nodes are waited for. Any other node gets the kit when it next reports.
    """
    keys = SealingKeys(secrets_folder(config))
    key = keys.load_current_key() if keys.is_code_awaited() else None
    disks = NewerCodes(config)
    running_ids = [
        node_id
        for node_id in disks.list_local_node_ids()
        if locks.is_locked(config.data_folder / f"{NODE_FOLDER_PREFIX}{node_id}" / "lock")
    ]
    deadline_s = time.monotonic() + MAX_HEARTBEATS * config.cluster.heartbeat_s
    while key and running_ids and time.monotonic() < deadline_s:
        if any(kit and kit.code_made_at == key.made_at for kit in map(disks.read_disk, running_ids)):
            return
        time.sleep(POLL_INTERVAL_S)
