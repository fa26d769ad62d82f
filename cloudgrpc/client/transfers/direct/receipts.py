"""Forward the nodes' acknowledgements to the gateway in batches during an upload."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.core.transfers.tickets import PAGE_CHUNKS
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session

# Kept short because, if the client is killed, it has to resend any chunks whose acknowledgements weren't forwarded.
SEND_INTERVAL_S = 0.3


class AcknowledgementBatcher:
    """Batches acknowledgements for one upload. Its methods raise any error from the gateway."""

    def __init__(self, session: Session, upload_id: str) -> None:
        # Whether any chunk has to be resent.
        self.has_failed = False
        self._session = session
        self._upload_id = upload_id
        self._waiting: list[pb.ChunkReceipts] = []
        # gRPC's future has no public type.
        self._call: Any = None
        self._due_at = 0.0

    def add(self, chunk: pb.ChunkReceipts) -> None:
        if not chunk.receipts:
            self.has_failed = True
            return
        self._waiting.append(chunk)
        if len(self._waiting) == PAGE_CHUNKS:
            self._send()

    def send_if_due(self) -> None:
        if time.monotonic() >= self._due_at and (self._call is None or self._call.done()):
            self._send()

    def finish(self) -> None:
        self._send()
        self._wait()

    def cancel(self) -> None:
        if call := self._call:
            call.cancel()

    def _send(self) -> None:
        """Wait for the previous request, then send the pending acknowledgements in the background.

        An acknowledgement is a node's proof that it has stored a chunk, and the gateway doesn't record the chunk
        without one. Nodes that this client can't reach (`avoided_node_ids`) are the gateway's last choice for
        additional copies.
        """
        self._wait()
        if self._waiting:
            request = pb.RecordReceiptsRequest(
                session_token=self._session.token,
                upload_id=self._upload_id,
                chunks=self._waiting,
                avoided_node_ids=self._session.gateway.node_reach.skipped_node_ids,
            )
            # No deadline, because nodes may be replicating the chunks over slow connections. Pings detect a dead
            # gateway.
            self._call = self._session.gateway.direct.RecordReceipts.future(request)
            self._waiting = []
            self._due_at = time.monotonic() + SEND_INTERVAL_S

    def _wait(self) -> None:
        if self._call is None:
            return
        try:
            self.has_failed |= bool(self._call.result().failed_chunk_ids)
        except grpc.RpcError as failure:
            raise self._session.gateway.error_of(failure) from failure
        self._call = None
