"""Upload a large file in chunks that the gateway stores as they arrive, so that an interrupted upload can be resumed.

    BeginUpload    reserves storage under a `fingerprint` that identifies the same file after a restart
    PutChunks      sends the chunks of one gap; called in order for each gap that `direct.upload` didn't fill
    FinishUpload   makes the content the file's latest version, if its checksum matches the local file

After a lost connection, GetUpload returns the remaining gaps. After the client restarts, ListUploads returns the upload
with its fingerprint. Parts that are already stored are then read and hashed again, but not resent.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.client.session import CALL_TIMEOUT_S
from cloudgrpc.client.transfers.file_source import Pieces
from cloudgrpc.client.transfers.retries import AWAY, AWAY_OR_SLOW
from cloudgrpc.client.transfers.sending import Uploaded
from cloudgrpc.core.transfers.chunking import count_chunks
from cloudgrpc.core.transfers.content import hash_chunk_ids
from cloudgrpc.errors import (
    CloudError,
    FileChanged,
    Missing,
    UploadBusy,
    UploadEnded,
    UploadUnfinished,
    VersionMoved,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.transfers.file_source import Source
    from cloudgrpc.client.transfers.sending import Sender

FINISH_TIMEOUT_S = 600.0

# The speed that the timeout assumes, because the gateway may have to read the whole file back from slow nodes.
READ_BACK_BYTES_S = 16 << 10

# The fraction of nodes that must be reachable for a direct upload. With fewer, each would get too many of the chunks.
MIN_SHARE = 0.5

DIRECT_TRIES = 2

# The timeout for requests made after Ctrl-C, while the user is waiting.
ASK_TIMEOUT_S = 5.0

# Errors after which the upload can never be resumed, so it's cancelled. UploadEnded isn't included, because another
# process may have resumed the upload.
HOPELESS = (FileChanged, VersionMoved)


@dataclass(frozen=True)
class UploadProgress:
    """The state of an interrupted upload on the gateway."""

    path: Path
    size: int
    # None if the status couldn't be fetched from the gateway.
    stored_bytes: int | None
    # When the upload expires, in RFC 3339 format.
    ends_at: str


class ResumableUpload:
    """A resumable upload of one large file."""

    def __init__(
        self,
        sender: Sender,
        source: Source,
        request: pb.BeginUploadRequest,
        meter: Meter,
        unfinished: pb.UploadStatus | None,
    ) -> None:
        """Set up the upload without sending any requests.

        `unfinished` is an earlier upload of the same file to resume, or None.
        """
        self._sender = sender
        self._session = sender.session
        self._uploads = sender.session.gateway.uploads
        self._source = source
        self._request = request
        self._meter = meter
        self._status = unfinished or pb.UploadStatus()
        self._is_begun = unfinished is not None
        # Whether `_status` may be out of date.
        self._is_stale = unfinished is not None
        self._kept_bytes = self._status.stored_bytes
        # The number of bytes reported to the meter.
        self._reported_bytes = 0
        # A rate limit disables direct uploads, because only the stream to the gateway is throttled.
        self._direct_tries = 0 if sender.calls.limit else DIRECT_TRIES
        self._chunk_ids_digest = b""

    def run(self) -> Uploaded:
        """Upload the file and return the result.

        Raises: LocalFile, FileChanged, UploadDiffers, UploadEnded, any error from the gateway.
        """
        if self._direct_tries:
            self._session.gateway.node_reach.probe_nodes(self._session.token, wait=False)
        if not self._is_begun:
            self._status = self._begin_with_retries()
        retry_on = (*AWAY_OR_SLOW, UploadUnfinished, UploadBusy)
        try:
            return self._sender.calls.call_with_retries(self._resume, retry_on, lambda: self._status.stored_bytes)
        except HOPELESS:
            self._cancel()
            raise

    def kept(self) -> UploadProgress | None:
        """Return this interrupted upload's progress to show the user, or None if there's nothing to resume.

        If no chunks are stored, the upload is cancelled to release its reserved storage. If sending had started
        (`_is_stale`) but the status can't be fetched, `stored_bytes` is None. A status with a `file_id` means that the
        upload finished after all.
        """
        if not self._is_begun:
            return None
        try:
            # If the BeginUpload response was lost, repeating the request finds the same upload by its request_id.
            self._status = self._get_status(ASK_TIMEOUT_S) if self._status.upload_id else self._begin(ASK_TIMEOUT_S)
        except UploadEnded, Missing:
            return None
        except CloudError:
            return (
                UploadProgress(self._source.path, self._source.size, None, self._status.ends_at)
                if self._is_stale
                else None
            )
        stored = self._status.stored_bytes
        if not stored:
            self._cancel()
        if not stored or self._status.file_id:
            return None
        return UploadProgress(self._source.path, self._source.size, stored, self._status.ends_at)

    def _cancel(self) -> None:
        """Cancel the upload. If the gateway doesn't respond, the upload will eventually expire anyway."""
        request = pb.CancelUploadRequest(session_token=self._session.token, upload_id=self._status.upload_id)
        with suppress(CloudError):
            self._session.gateway.call(self._uploads.CancelUpload, request, ASK_TIMEOUT_S)

    def _begin_with_retries(self) -> pb.UploadStatus:
        """Register the upload with the gateway, which reserves storage for it.

        If the response is lost, the upload may still exist, so `_is_begun` stays set and `kept` looks for it later. The
        flag is only cleared if the gateway rejects the request.
        """
        # Assume that the upload has started until the gateway says otherwise.
        self._is_begun = True
        try:
            return self._sender.calls.call_with_retries(self._begin, AWAY)
        except AWAY_OR_SLOW:
            raise
        except CloudError:
            self._is_begun = False
            raise

    def _begin(self, timeout_s: float = CALL_TIMEOUT_S) -> pb.UploadStatus:
        return self._session.gateway.call(self._uploads.BeginUpload, self._request, timeout_s).upload

    def _get_status(self, timeout_s: float = CALL_TIMEOUT_S) -> pb.UploadStatus:
        request = pb.GetUploadRequest(session_token=self._session.token, upload_id=self._status.upload_id)
        return self._session.gateway.call(self._uploads.GetUpload, request, timeout_s).upload

    def _resume(self) -> Uploaded:
        """Send every chunk that the gateway is missing, then finish the upload. Called again on each retry.

        Missing chunks go directly to the nodes if enough of them are reachable, falling back to the gateway after
        DIRECT_TRIES failures. Parts that are already stored aren't resent, but are still hashed because the final
        checksum covers the whole file.
        """
        if self._is_stale:
            self._status = self._get_status()
        self._is_stale = True
        # Correct the progress bar, because a failed attempt may have reported bytes that were never stored.
        self._report_sent(self._count_stored_bytes_before(self._source.hashed) - self._reported_bytes)
        for first, count in gaps(self._status):
            if not self._can_upload_directly():
                self._put(first, count)
            elif not self._put_directly(first, count):
                self._direct_tries -= 1
                return self._resume()
        self._source.hash_until(self._source.size, self._report_reused)
        return self._finish()

    def _can_upload_directly(self) -> bool:
        if not self._direct_tries:
            return False
        connectivity = self._session.gateway.node_reach
        connectivity.probe_nodes(self._session.token, wait=True)
        return connectivity.share >= MIN_SHARE

    def _put_directly(self, first: int, count: int) -> bool:
        """Send `count` chunks starting at `first` directly to the nodes. Return whether all were recorded.

        If the whole file was sent in a single pass, the digest of the chunk IDs lets the gateway accept the checksum
        without reading the content back.
        """
        # Imported lazily, because loading the encryption code would slow down every command's startup.
        from cloudgrpc.client.transfers.direct.upload import DirectUpload

        self._source.hash_until(first * self._status.chunk_bytes, self._report_reused)
        # Only a single pass over the whole file guarantees that the bytes hashed are the bytes stored. Otherwise the
        # gateway has to verify that.
        is_one_pass = not self._source.hashed and count == count_chunks(self._source.size)
        upload = DirectUpload(self._session, self._source, self._status.upload_id, self._report_sent)
        is_filled = upload.run(self._sender.calls, range(first, first + count))
        if is_filled and is_one_pass:
            self._chunk_ids_digest = hash_chunk_ids(upload.chunk_ids)
        return is_filled

    def _put(self, first: int, count: int) -> None:
        """Send `count` chunks starting at `first` through the gateway, in one stream."""
        chunk_bytes = self._status.chunk_bytes
        start = first * chunk_bytes
        end = min((first + count) * chunk_bytes, self._source.size)
        # Hash the skipped part before opening the stream. Doing it between messages would make the stream look idle.
        self._source.hash_until(start, self._report_reused)
        header = pb.PutChunksHeader(
            session_token=self._session.token, upload_id=self._status.upload_id, first=first, count=count
        )
        pieces = Pieces(self._source, start, end, self._report_sent, chunk_bytes, limit=self._sender.calls.limit)
        head = pb.PutChunksRequest(header=header).SerializeToString()
        self._sender.send(self._session.gateway.put_chunks, head, pieces)
        if pieces.fault:
            raise pieces.fault

    def _finish(self) -> Uploaded:
        """Ask the gateway to commit the stored chunks as the file's latest version, and compare checksums.

        The gateway may first read the content back to verify it, so the timeout scales with the file size. A matching
        `chunk_ids_digest` from a direct upload lets it skip that step.
        """
        self._source.check_unchanged()
        metadata = self._request.metadata
        request = pb.FinishUploadRequest(
            session_token=self._session.token,
            upload_id=self._status.upload_id,
            checksum=self._source.checksum,
            chunk_ids_digest=self._chunk_ids_digest,
            # In a resumed upload, these may differ from the values sent to BeginUpload.
            attributes=metadata.attributes,
            expected_version=metadata.expected_version if metadata.HasField("expected_version") else None,
        )
        timeout_s = FINISH_TIMEOUT_S + self._source.size / READ_BACK_BYTES_S
        future = self._uploads.FinishUpload.future(request, timeout=timeout_s)
        with self._sender.calls.track_call(future):
            try:
                reply = future.result()
            except grpc.RpcError as failure:
                raise self._session.gateway.error_of(failure) from failure
        uploaded = Uploaded(
            reply.file_id, reply.checksum, self._source.size, reply.version, self._kept_bytes, reply.dropped_versions
        )
        uploaded.check(self._source.checksum, self._status.filename)
        return uploaded

    def _report_sent(self, count: int) -> None:
        self._reported_bytes += count
        self._meter.moved(count)

    def _report_reused(self, count: int) -> None:
        self._reported_bytes += count
        self._meter.kept(count)

    def _count_stored_bytes_before(self, end: int) -> int:
        """Return how many of the first `end` bytes are stored."""
        return sum(max(0, min(stop, end) - start) for start, stop in self._iter_stored_ranges())

    def _iter_stored_ranges(self) -> Iterator[tuple[int, int]]:
        """Yield the stored byte ranges as (start, end) pairs, where the end is exclusive."""
        chunk_bytes = self._status.chunk_bytes
        for span in self._status.stored:
            yield span.first * chunk_bytes, min((span.first + span.count) * chunk_bytes, self._source.size)


def gaps(status: pb.UploadStatus) -> Iterator[tuple[int, int]]:
    """Yield each range of missing chunks as (first chunk, number of chunks)."""
    position = 0
    end = count_chunks(status.file_size, status.chunk_bytes)
    for span in status.stored:
        if span.first > position:
            yield position, span.first - position
        position = span.first + span.count
    if position < end:
        yield position, end - position
