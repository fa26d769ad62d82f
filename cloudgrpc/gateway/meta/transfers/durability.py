"""Find the versions that would survive losing the server, so that a device can delete its local copies.

A version must meet two conditions. Its chunks must be fully replicated, with a copy on a different machine from the
server. It must also be included in the backup and change log on another machine, because chunks are useless without
their metadata.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import ModelSelect, fn

from cloudgrpc.core.clock import MINUTE_US
from cloudgrpc.gateway.meta.backups import node_backups
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Sequence

# A row is timestamped before its transaction commits, so a backup may be missing rows up to this much older than the
# backup itself.
COMMIT_MARGIN_US = MINUTE_US


@dataclass(frozen=True)
class DurabilityRequirement:
    """The requirements for a version to be durable.

    Each chunk must have `copies` good copies on trusted online nodes. `remote_node_ids` lists those nodes that
    aren't on the server's machine. Each chunk must be stored on one of these nodes, and so must the backup.
    """

    copies: int
    remote_node_ids: Sequence[str]


def find_durable(version_ids: Sequence[str], required: DurabilityRequirement) -> set[str]:
    """Return the given versions that are fully replicated and could be recovered from the nodes."""
    backed_up_before = _get_backed_up_at(required.remote_node_ids) - COMMIT_MARGIN_US
    query = (
        Version.select(Version.version_id)
        .join(Entry)
        .where(
            Version.version_id.in_(version_ids),
            Version.created_at < backed_up_before,
            Entry.created_at < backed_up_before,
            ~fn.EXISTS(_select_at_risk_extents(required, backed_up_before)),
        )
    )
    return set(query.scalars())


def _select_at_risk_extents(required: DurabilityRequirement, backed_up_before: int) -> ModelSelect[Extent]:
    """Return a subquery for the outer version's extents that might not survive losing the server."""
    good_copies = (
        Copy.select(fn.COUNT(Copy.node))
        .join(Node)
        .where(Copy.chunk == Extent.chunk, Copy.state == "good", Node.is_online, Node.distrusted_at.is_null())
    )
    remote_copies = good_copies.where(Copy.node.in_(required.remote_node_ids))
    lacks_copies = fn.COALESCE(good_copies, 0) < required.copies
    lacks_remote_copy = fn.COALESCE(remote_copies, 0) == 0

    # Encrypting an old version replaces its chunks, and a backup only knows about the chunks that existed when it was
    # made.
    is_newer_than_backup = Chunk.created_at >= backed_up_before

    is_at_risk = is_newer_than_backup | lacks_copies | lacks_remote_copy
    extents = Extent.select(Extent.position).join(Chunk)
    return extents.where(Extent.version == Version.version_id, IS_CONTENT, is_at_risk)


def _get_backed_up_at(remote_node_ids: Sequence[str]) -> int:
    """Return the time up to which the nodes have every change, or 0 if a restore would need this machine."""
    series = node_backups.get_series()
    if not series.base or series.base.failure or not series.is_elsewhere:
        return 0
    # A future timestamp came from a wrong clock, so it doesn't tell us which versions the nodes know about.
    if series.made_at > series.read_at or series.node_ids.isdisjoint(remote_node_ids):
        return 0
    return series.made_at
