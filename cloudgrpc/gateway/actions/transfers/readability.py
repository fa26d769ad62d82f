"""Use only metadata to check that a version is readable, before background work starts downloading it.

Without this check, every attempt would needlessly download all the chunks before the unreadable one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.errors import CopiesUnreachable, DataLost
from cloudgrpc.gateway.meta.files import chunk_lists

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk

CHUNKS_PER_QUERY = 256

# The largest number of chunks for which the query is quick enough for `Database.quick_read`.
MAX_QUICK_QUERY_CHUNKS = 32


async def check_readable(context: TransferContext, name: str, version_id: str, *, offset: int = 0, length: int) -> None:
    """Check that online nodes have good copies of this byte range of the file `name`.

    Raises: CopiesUnreachable, DataLost.
    """
    await check_positions(context, name, version_id, range(offset // CHUNK_BYTES, count_chunks(offset + length)))


async def check_positions(
    context: TransferContext, name: str, version_id: str, positions: range, only: frozenset[str] | None = None
) -> None:
    """Do the same for the chunks at these positions. If `only` is given, the other nodes count as offline."""
    nodes = await context.nodes.view()
    online_ids = {node_id for node_id, node in nodes.items() if node.is_online and (only is None or node_id in only)}
    for first in positions[::CHUNKS_PER_QUERY]:
        count = min(CHUNKS_PER_QUERY, positions.stop - first)
        read = context.db.quick_read if count <= MAX_QUICK_QUERY_CHUNKS else context.db.read
        for chunk in await read(chunk_lists.list_chunks, version_id, first - 1, count):
            _check_holders(name, chunk, online_ids)


def _check_holders(name: str, chunk: VersionChunk, online_ids: set[str]) -> None:
    if any(replica.is_good and replica.node_id in online_ids for replica in chunk.holders):
        return
    # Even a copy that's marked as bad may turn out to be readable when its node comes back online.
    if any(replica.node_id not in online_ids for replica in chunk.holders):
        raise CopiesUnreachable(name=name)
    raise DataLost(name=name)
