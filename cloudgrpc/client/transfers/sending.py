"""Send a file's bytes in a single request, and describe what the gateway stored."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

import grpc

from cloudgrpc.errors import UploadDiffers

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import Pieces
    from cloudgrpc.client.transfers.retries import Calls
    from cloudgrpc.pb import cloud_storage_pb2 as pb

Reply = TypeVar("Reply")

# Only small files have a deadline. Larger files can take a very long time on a slow connection.
SMALL_TIMEOUT_S = 60.0


@dataclass(frozen=True)
class Uploaded:
    """A finished upload. `checksum` is "blake3:<hex>", and `size` is in bytes."""

    file_id: str
    checksum: str
    size: int
    version: int
    # The number of bytes that weren't sent because the server already had them, from an interrupted upload or identical
    # content.
    kept_bytes: int = 0
    # The number of the file's previous versions that the server deleted because storage was full.
    dropped_versions: int = 0

    def check(self, checksum: str, name: str) -> None:
        """Compare the stored checksum with the local file's. Raises: UploadDiffers if they don't match."""
        if self.checksum != checksum:
            raise UploadDiffers(name=name)


class Sender:
    """Sends streams of messages to the gateway."""

    def __init__(self, session: Session, calls: Calls) -> None:
        self.session = session
        self.calls = calls

    def send(self, method: grpc.StreamUnaryMultiCallable[bytes, Reply], head: bytes, pieces: Pieces) -> Reply:
        """Send `head` followed by the pieces, and return the gateway's response.

        Raises: any error from reading the local file, or from the gateway.
        """
        with self._handle_result(pieces):
            future = method.future(pieces.after(head))
            with self.calls.track_call(future):
                return future.result()

    def send_small(self, head: bytes, pieces: Pieces) -> pb.UploadFileResponse:
        """Send a small file like `send`, but with a blocking call.

        A blocking call uses 1.4 ms of CPU time, compared with 1.9 ms for a cancellable one. The trade-off is that it
        can't be cancelled, so it runs until it finishes or reaches its deadline.
        """
        with self._handle_result(pieces):
            return self.session.gateway.upload(pieces.after(head), timeout=SMALL_TIMEOUT_S)

    @contextmanager
    def _handle_result(self, pieces: Pieces) -> Iterator[None]:
        """Correct the reported progress when the request in the block ends, and convert any gRPC error.

        On failure, the progress is rolled back because a retry resends the bytes. On success, the remaining bytes are
        reported as done.
        """
        try:
            yield
        except grpc.RpcError as failure:
            pieces.take_back()
            # If the local file can't be read, the stream ends early and the gateway rejects it, so the local error is
            # the real cause.
            raise pieces.fault or self.session.gateway.error_of(failure) from failure
        except BaseException:
            pieces.take_back()
            raise
        pieces.settle()
