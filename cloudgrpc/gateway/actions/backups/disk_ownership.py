"""Tell this installation's disks apart from others by checking whether our keys decrypt their backups.

A disk's cluster ID is no help, because the correct ID was lost along with the database. The keys come from the recovery
code or recovery kit.
"""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.errors import ChunkCorrupt, CloudError
from cloudgrpc.gateway.actions.backups.sealed_files import list_pieces, unseal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.common.chunks.base import ChunkStore

# How many of the newest files of each kind to try. An outdated recovery kit may only decrypt the older ones.
MAX_FILES = 50


class DiskOwnership(IntEnum):
    """What a disk's backups say about its owner. A higher value is a better claim."""

    FOREIGN = 0
    # The disk has no intact backup.
    UNKNOWN = 1
    OURS = 2


class DiskClaim(NamedTuple):
    ownership: DiskOwnership
    # The name of the newest file that our keys can decrypt.
    newest_name: str = ""


async def identify_owner(store: ChunkStore, keys: Sequence[bytes]) -> DiskClaim | None:
    """Return who owns the backups on a disk, or None if it doesn't respond."""
    candidates = []
    for prefix in (BACKUP_PREFIX, SEGMENT_PREFIX):
        pieces = await list_pieces(store, prefix)
        if pieces is None:
            return None
        candidates += [piece for piece in pieces if not piece.position][-MAX_FILES:]

    ownership = DiskOwnership.UNKNOWN
    for piece in sorted(candidates, key=lambda piece: piece.name, reverse=True):
        try:
            chunk = await store.get(piece.chunk_id)
        except CloudError:
            # A damaged piece says nothing about its owner.
            continue
        try:
            await unseal(piece, chunk, keys)
        except ChunkCorrupt:
            ownership = DiskOwnership.FOREIGN
        else:
            return DiskClaim(DiskOwnership.OURS, piece.name)
    return DiskClaim(ownership)
