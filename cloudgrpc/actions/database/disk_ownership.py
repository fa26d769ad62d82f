"""Tell this installation's disks from those of another one, by whether our keys open the backups on them.

A disk's cluster ID can't decide that, because the right ID was lost with the database. The keys come from the recovery
code or kit.
"""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.actions.database.sealed_files import pieces_on, unseal
from cloudgrpc.core.database.node_backups import BACKUPS, SEGMENTS
from cloudgrpc.errors import ChunkCorrupt, CloudError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.chunks.base import ChunkStore

# How many of the newest files of each kind are tried. An outdated kit may open only the older ones.
MAX_FILES = 50


class Ownership(IntEnum):
    """What a disk's backups say about its owner. A higher value is a better claim."""

    FOREIGN = 0
    # The disk has no intact backup.
    UNKNOWN = 1
    OURS = 2


class DiskClaim(NamedTuple):
    ownership: Ownership
    # The name of the newest file that our keys open.
    newest_name: str = ""


async def examine(store: ChunkStore, keys: Sequence[bytes]) -> DiskClaim | None:
    """Return whose backups a disk has, or None if it doesn't respond."""
    candidates = []
    for prefix in (BACKUPS, SEGMENTS):
        pieces = await pieces_on(store, prefix)
        if pieces is None:
            return None
        candidates += [piece for piece in pieces if not piece.position][-MAX_FILES:]

    ownership = Ownership.UNKNOWN
    for piece in sorted(candidates, key=lambda piece: piece.name, reverse=True):
        try:
            chunk = await store.get(piece.chunk_id)
        except CloudError:
            # A damaged piece says nothing about its owner.
            continue
        try:
            await unseal(piece, chunk, keys)
        except ChunkCorrupt:
            ownership = Ownership.FOREIGN
        else:
            return DiskClaim(Ownership.OURS, piece.name)
    return DiskClaim(ownership)
