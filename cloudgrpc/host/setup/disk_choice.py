"""Choose the node folders that belong to a recovery code or kit, for `setup --recover` and `export`."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, cast

from cloudgrpc.common.language import tr
from cloudgrpc.gateway.actions.backups.disk_ownership import DiskClaim, DiskOwnership, identify_owner
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from cloudgrpc.common.chunks.base import ChunkStore
    from cloudgrpc.host.setup.recovery_kit_secrets import RecoveryKitSecrets


def choose_own_folders(folders: Sequence[Path], secrets: RecoveryKitSecrets, note: Callable[[str], None]) -> list[Path]:
    """Return the folders that belong to the installation with these secrets, and call `note` for the others.

    If the keys unlock several clusters, as happens after a database reset, choose the one with the newest backup. A
    folder is only excluded if its cluster ID or backups show that it doesn't belong, because a damaged disk still
    contains chunks.
    """
    readers = {folder: FolderReader(folder) for folder in folders}
    claims = {folder: _identify_disk(reader, secrets) for folder, reader in readers.items()}
    cluster_ids = {folder: reader.cluster_id() for folder, reader in readers.items()}
    confirmed = [folder for folder in folders if claims[folder].ownership is DiskOwnership.OURS and cluster_ids[folder]]
    own_id = cluster_ids[max(confirmed, key=claims.__getitem__)] if confirmed else None

    own_folders = []
    for folder in folders:
        if own_id and cluster_ids[folder]:
            is_own = cluster_ids[folder] == own_id
        else:
            is_own = claims[folder].ownership is not DiskOwnership.FOREIGN
        if is_own:
            own_folders.append(folder)
        elif own_id:
            note(tr("Skipping {folder} because it belongs to another installation.", folder=folder))
        else:
            note(tr("Skipping {folder} because this recovery code or kit can't unlock its backups.", folder=folder))
    return own_folders


def _identify_disk(reader: FolderReader, secrets: RecoveryKitSecrets) -> DiskClaim:
    # The cast is safe because `identify_owner` never calls the write methods.
    store = cast("ChunkStore", reader)
    return asyncio.run(identify_owner(store, secrets.backup_keys)) or DiskClaim(DiskOwnership.UNKNOWN)
