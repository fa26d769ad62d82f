"""Upload small files in batches. A request for dozens of files costs little more than a request for one."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.client.transfers.retries import AWAY
from cloudgrpc.client.transfers.sending import Uploaded
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import CloudError, Internal
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import Source
    from cloudgrpc.client.transfers.retries import Calls

# Long enough for four concurrent 1 MiB batches on a 128 kbit/s connection.
TIMEOUT_S = 300.0


@dataclass
class Parcel:
    """A small file loaded into memory. `outcome` is None until the gateway responds."""

    path: Path
    message: pb.SmallFile
    checksum: str
    outcome: Uploaded | CloudError | None = None

    @property
    def size(self) -> int:
        """The file's size in bytes."""
        return len(self.message.content)

    @property
    def is_waiting(self) -> bool:
        """Whether the file still needs to be sent or resent."""
        return self.outcome is None or isinstance(self.outcome, AWAY)


def pack(source: Source, folder_id: str) -> Parcel | None:
    """Read a small file, or return None if it has grown too large for a batch. Raises: LocalFile, FileChanged."""
    if source.size > rpc.SMALL_FILE_BYTES:
        return None
    try:
        content = bytes(source.part(0, source.size))
    except OSError as error:
        raise local_fault(error, source.path) from error
    return Parcel(source.path, pb.SmallFile(metadata=source.metadata(folder_id), content=content), source.checksum)


class Batch:
    """Uploads several small files in one request."""

    def __init__(self, session: Session, calls: Calls, parcels: Sequence[Parcel]) -> None:
        self._session = session
        self._calls = calls
        self._parcels = parcels

    def run(self) -> None:
        """Send the files until each has a result."""
        try:
            # The last argument measures progress: retries are reset whenever the number of pending files drops.
            self._calls.call_with_retries(self._send, AWAY, lambda: -len(self._get_pending()))
        except CloudError as error:
            for batch_item in self._get_pending():
                batch_item.outcome = batch_item.outcome or error

    def _get_pending(self) -> list[Parcel]:
        return [batch_item for batch_item in self._parcels if batch_item.is_waiting]

    def _send(self) -> None:
        """Send all pending files once.

        Raises: the error for the whole request, or the error for the first file that must be resent.
        """
        sent = self._get_pending()
        if self._calls.limit:
            # Wait for the bandwidth limit in small steps, so other transfers can make progress in between.
            self._calls.limit.wait_in_steps(sum(batch_item.size for batch_item in sent))
        request = pb.UploadFilesRequest(
            session_token=self._session.token, files=[batch_item.message for batch_item in sent]
        )
        future = self._session.gateway.files.UploadFiles.future(request, timeout=TIMEOUT_S)
        with self._calls.track_call(future):
            try:
                reply = future.result()
            except grpc.RpcError as failure:
                raise self._session.gateway.error_of(failure) from failure
        if len(reply.outcomes) != len(sent):
            raise Internal.with_message("The gateway didn't return a result for every file.")
        for batch_item, outcome in zip(sent, reply.outcomes, strict=True):
            batch_item.outcome = self._parse_outcome(batch_item, outcome)
        for batch_item in sent:
            # These errors mean that a server is temporarily unavailable, so a retry may succeed.
            if isinstance(batch_item.outcome, AWAY):
                raise batch_item.outcome

    def _parse_outcome(self, batch_item: Parcel, outcome: pb.UploadOutcome) -> Uploaded | CloudError:
        """Return the upload result or error for one file. A checksum mismatch counts as an error."""
        if outcome.error_code:
            address = self._session.gateway.address
            return rpc.reported_error(outcome.error_code, outcome.status, outcome.message, address, outcome.facts)
        uploaded = Uploaded(
            outcome.file_id,
            outcome.checksum,
            batch_item.size,
            outcome.version,
            dropped_versions=outcome.dropped_versions,
        )
        try:
            uploaded.check(batch_item.checksum, batch_item.path.name)
        except CloudError as error:
            return error
        return uploaded
