"""Forward a client's chunk, from memory, to the node that will store the next copy.

This is best effort. If that node is slow or unreachable, the gateway has it fetch the chunk later.
"""

from __future__ import annotations

import logging
import math
from functools import lru_cache
from typing import TYPE_CHECKING

from cloudgrpc.common.network import chunk_http
from cloudgrpc.common.network.node_connections import SKIP_S, NodeConnections, Stopped
from cloudgrpc.common.system import clock
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.common.network.rpc import Tls
    from cloudgrpc.core.transfers.tickets import ForwardingHop

log = logging.getLogger(__name__)


class ChunkForwarder:
    """A thread-safe chunk forwarder. `tls` is None for plaintext, and `within_s` is the timeout per chunk."""

    def __init__(self, tls: Callable[[], Tls] | None, within_s: float) -> None:
        self._tls = tls
        self._within_s = within_s
        self._context_of = lru_cache(1)(chunk_http.create_client_context)
        # The time until which each node is skipped, by node ID.
        self._left_out: dict[str, float] = {}
        self._connections = NodeConnections(self)

    def send(self, hop: ForwardingHop, chunk: ChunkData) -> dict[str, str]:
        """Forward a chunk, and return the acknowledgements from the nodes that stored it, by node ID."""
        name = node_identity(hop.node_id).host
        node = pb.DirectNode(node_id=hop.node_id, host=hop.host, port=hop.port, certificate_name=name)
        ticket = pb.NodeTicket(node=node, ticket=hop.ticket, onward=hop.onward)
        data = memoryview(chunk.data)
        try:
            return self._connections.send(ticket, chunk.chunk_id, data, chunk.checksum, within_s=self._within_s)
        except (OSError, Stopped) as error:
            log.debug("couldn't forward chunk %s to %s: %r", chunk.chunk_id, hop.node_id, error)
            return {}

    def close(self) -> None:
        self._connections.cancel()

    def is_usable(self, node: pb.DirectNode) -> bool:
        return self._left_out.get(node.node_id, -math.inf) <= clock.monotonic()

    def leave_out(self, node: pb.DirectNode) -> None:
        self._left_out[node.node_id] = clock.monotonic() + SKIP_S

    def connect(self, node: pb.DirectNode) -> chunk_http.ChunkConnection:
        context = self._context_of(self._tls().roots) if self._tls else None
        return chunk_http.connect(node.host, node.port, context, node.certificate_name, self._within_s / 2)
