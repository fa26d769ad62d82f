"""Upload and download files in constant memory, and resume interrupted transfers.

Uploads are implemented in `sending`, `batches` and `resumable_upload`, and downloads in `file_download` and
`batch_download`.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping
from itertools import compress
from typing import TYPE_CHECKING

from cloudgrpc.client.progress import Unwatched
from cloudgrpc.client.transfers.batch_download import BatchDownloads
from cloudgrpc.client.transfers.batches import Batch, Parcel, pack
from cloudgrpc.client.transfers.deduplication import ClientDeduplication
from cloudgrpc.client.transfers.file_download import FileDownload, Reader, copy_out
from cloudgrpc.client.transfers.file_source import LONG_BYTES, Pieces, source_of
from cloudgrpc.client.transfers.resumable_upload import ResumableUpload
from cloudgrpc.client.transfers.retries import AWAY, Calls
from cloudgrpc.client.transfers.sending import Sender, Uploaded
from cloudgrpc.client.uploads import unfinished_uploads
from cloudgrpc.common.network import rpc
from cloudgrpc.common.system.files import replace as replace_file
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_download import Downloaded, Extent
    from cloudgrpc.client.transfers.file_source import OnGrown, Source
    from cloudgrpc.client.transfers.partial_file import Replace
    from cloudgrpc.client.transfers.resumable_upload import UploadProgress

UNWATCHED = Unwatched()

# Unfinished uploads, keyed by fingerprint.
Unfinished = Mapping[str, pb.UploadStatus]


class Transfers:
    """Runs the uploads and downloads of one session. Thread-safe.

    `cancel` stops every transfer that was started through this object.
    """

    def __init__(
        self,
        session: Session,
        *,
        limit_bytes_s: int | None = None,
        on_grown: OnGrown | None = None,
        on_versions_dropped: Callable[[str, int], None] | None = None,
        owns_process: bool = True,
        deduplicate: bool = True,
        prepare: Callable[[Source], None] = lambda _: None,
    ) -> None:
        """Set up transfers without sending any requests.

        `limit_bytes_s`: the maximum combined speed of all transfers.

        `on_grown`: if given, a file that is only appended to during its upload, such as a log, is stored as it was when
        it was opened, and this callback receives its path and that size. Otherwise such a file raises FileChanged.

        `owns_process`: pass False when running inside another program, to leave its memory allocator alone.

        `on_versions_dropped`: called with a file's name and a count, if the server deleted previous versions of the
        file to make room for it.

        `deduplicate`: pass False to send content even if the server says that it already has it.

        `prepare`: called with each opened file before it's uploaded. It may rename the file, or reject it by raising a
        CloudError.
        """
        if owns_process:
            rpc.tune_allocator()
        self._session = session
        self._calls = Calls(limit_bytes_s, outages=session.outages)
        self.adopt_thread = self._calls.adopt_thread
        self._batch_downloads = BatchDownloads(session, self._calls)
        self.limit_bytes_s = limit_bytes_s
        self._on_grown = on_grown
        self._on_versions_dropped = on_versions_dropped
        self._prepare = prepare
        self._sender = Sender(session, self._calls)
        self._deduplication = ClientDeduplication(session, self._calls, is_on=deduplicate)
        # Uploads that are running or were interrupted.
        self._uploads: set[ResumableUpload] = set()
        self._downloads: set[FileDownload] = set()
        # Pack one batch at a time, so that the first can be sent while the next is being read.
        self._packing = threading.Lock()

    def upload_file(
        self,
        path: Path,
        folder_id: str = "",
        meter: Meter = UNWATCHED,
        *,
        unfinished: Unfinished | None = None,
        expected_version: int | None = None,
    ) -> Uploaded:
        """Upload a file and return the result.

        `path`: the local file.

        `folder_id`: the ID of the target folder, or "" for the root folder. Pass a file's ID to store the content as
        that file's next version.

        `meter`: receives progress updates.

        `unfinished`: the result of `Transfers.unfinished`. If it contains an upload of this file, that upload is
        resumed.

        `expected_version`: the version that the remote file must have. Use 0 if it must not exist, or None for any
        version.

        Raises: LocalFile, FileChanged, UploadDiffers, VersionMoved, any other error from the gateway.
        """
        with source_of(path, self._on_grown) as source:
            return self.upload_source(
                source, folder_id, meter, unfinished=unfinished, expected_version=expected_version
            )

    def upload_source(
        self,
        source: Source,
        folder_id: str = "",
        meter: Meter = UNWATCHED,
        *,
        unfinished: Unfinished | None = None,
        expected_version: int | None = None,
    ) -> Uploaded:
        """Upload an open file in the cheapest way available, and return the result.

        Content that the server already has is copied there instead of being sent. Otherwise, large files use a
        resumable upload and small files use a single request.

        `unfinished`: interrupted uploads keyed by fingerprint. A matching upload is resumed.

        `expected_version`: the version that the remote file must have. Use 0 if it must not exist, or None for any
        version.
        """
        self._prepare(source)
        metadata = source.metadata(folder_id)
        metadata.session_token = self._session.token
        if expected_version is not None:
            metadata.expected_version = expected_version
        is_resuming = bool(unfinished) and source.fingerprint(folder_id) in (unfinished or {})
        if copied := None if is_resuming else self._deduplicate(source, metadata, meter):
            uploaded = copied
        elif source.size > LONG_BYTES:
            uploaded = self._upload_resumable(source, metadata, meter, unfinished or {})
        else:
            uploaded = self._calls.call_with_retries(lambda: self._upload(source, metadata, meter), AWAY)
        self._report_dropped_versions(metadata.filename, uploaded)
        return uploaded

    def upload_together(
        self, files: Sequence[tuple[Path, str]], meter: Meter = UNWATCHED
    ) -> list[Uploaded | CloudError | None]:
        """Upload small files in one request, and return an outcome for each.

        `files` contains each file's path and target folder ID. `meter` receives progress updates.

        Each outcome is whatever `upload_file` would return or raise. None means that the file wasn't sent and needs
        `upload_file`, because it has grown too large.
        """
        with self._packing:
            packed = [self._pack(*file) for file in files]
        free_bytes = rpc.BATCH_BYTES
        parcels = list[Parcel]()
        for batch_item in packed:
            if isinstance(batch_item, Parcel) and batch_item.size <= free_bytes:
                free_bytes -= batch_item.size
                parcels.append(batch_item)
        self._deduplicate_batch(parcels)
        if unsent := [batch_item for batch_item in parcels if batch_item.outcome is None]:
            Batch(self._session, self._calls, unsent).run()
        for batch_item in parcels:
            if isinstance(batch_item.outcome, Uploaded):
                (meter.kept if batch_item.outcome.kept_bytes else meter.moved)(batch_item.size)
                self._report_dropped_versions(batch_item.path.name, batch_item.outcome)
        return [result.outcome if isinstance(result, Parcel) else result for result in packed]

    def _report_dropped_versions(self, name: str, uploaded: Uploaded) -> None:
        if uploaded.dropped_versions and self._on_versions_dropped:
            self._on_versions_dropped(name, uploaded.dropped_versions)

    def download_file(
        self,
        file_id: str,
        target: Path,
        meter: Meter = UNWATCHED,
        *,
        version: int = 0,
        is_exact: bool = False,
        replace: Replace = replace_file,
    ) -> Downloaded:
        """Download a file and return the result. The file only appears once it has been fully verified.

        `file_id`: the ID of the remote file.

        `target`: the file to write. If it's a folder and `is_exact` is false, the file is created inside it under its
        remote name.

        `meter`: receives progress updates.

        `version`: the version to download, or 0 for the latest.

        `replace`: renames the finished download to its final path.

        Raises: LocalFile, ContentDiffers, any error from the gateway; InvalidField for a name that could escape
        `target`.
        """
        download = FileDownload(self.reader(file_id, version), self._calls, target, is_exact, meter, replace=replace)
        # A failed download stays in this set, so that `kept_parts` can report how much of it was saved.
        self._downloads.add(download)
        downloaded = download.run()
        self._downloads.discard(download)
        return downloaded

    def download_together(
        self, files: Sequence[tuple[pb.FileEntry, Path]], replace: Replace = replace_file
    ) -> list[Downloaded | CloudError | None]:
        """Download up to 64 small files to their exact paths in one request, and return an outcome for each.

        Each outcome is whatever `download_file` would return or raise. None means that the file has to be downloaded
        separately with `download_file`.
        """
        return self._batch_downloads.run(files, replace)

    def copy_out(self, reader: Reader, out: BinaryIO, extent: Extent, meter: Meter = UNWATCHED) -> pb.FileInfo:
        """Write a file's bytes to `out` as they arrive, and return the file's details.

        `reader` comes from `Transfers.reader`, `extent` is the byte range to write, and `meter` receives progress
        updates.

        A whole file is only verified at the end, after its bytes have been written. A partial range can't be verified.

        Raises: ContentDiffers, OSError, any error from the gateway.
        """
        return copy_out(reader, self._calls, out, extent, meter)

    def reader(self, file_id: str, version: int = 0) -> Reader:
        """Return a reader for a remote file. A `version` of 0 means the latest."""
        return Reader(self._session, self._calls, file_id, version)

    def unfinished(self) -> Unfinished:
        """Return the user's unfinished uploads, keyed by fingerprint.

        If a file has several, only the one with the most stored bytes is returned.
        """
        uploads = sorted(unfinished_uploads(self._session), key=lambda upload: upload.stored_bytes)
        return {upload.fingerprint: upload for upload in uploads}

    def cancel(self) -> None:
        """Cancel all running transfers and permanently prevent this object from starting new ones.

        Each transfer raises in its own thread.
        """
        self._calls.stop()

    def kept_uploads(self) -> list[UploadProgress]:
        """Return the gateway's progress for each interrupted upload, waiting up to 5 seconds per response."""
        return [saved_progress for upload in list(self._uploads) if (saved_progress := upload.kept())]

    def kept_parts(self) -> int:
        """Return the number of bytes saved locally from interrupted downloads."""
        return sum(download.kept_bytes for download in list(self._downloads))

    def _pack(self, path: Path, folder_id: str) -> Parcel | CloudError | None:
        try:
            with source_of(path, self._on_grown) as source:
                self._prepare(source)
                return pack(source, folder_id)
        except CloudError as error:
            return error

    def _deduplicate(self, source: Source, metadata: pb.FileMetadata, meter: Meter) -> Uploaded | None:
        """Make a server-side copy if the user's drive already has this content.
        The local file is only read if the drive has content of the same size.
        """
        if not any(self._deduplication.find([(metadata, "")])):
            return None
        checksum = source.whole_checksum(lambda _: self._calls.check_running())
        # If the file has changed in the meantime, let the normal upload decide whether that's allowed.
        if not source.is_as_opened():
            return None
        if copied := self._deduplication.copy(metadata, checksum):
            meter.kept(source.size)
        return copied

    def _deduplicate_batch(self, parcels: Sequence[Parcel]) -> None:
        """Make server-side copies of small files whose content is already in the user's drive, and set their
        outcomes.
        """
        try:
            matches = self._deduplication.find(
                [(batch_item.message.metadata, batch_item.checksum) for batch_item in parcels]
            )
        except CloudError:
            # The batch will report this error for each file.
            return
        for batch_item in compress(parcels, matches):
            try:
                batch_item.outcome = self._deduplication.copy(batch_item.message.metadata, batch_item.checksum)
            except CloudError as error:
                batch_item.outcome = error

    def _upload_resumable(
        self, source: Source, metadata: pb.FileMetadata, meter: Meter, unfinished: Unfinished
    ) -> Uploaded:
        """Upload a large file, resuming an earlier upload if `unfinished` has one with the same fingerprint.

        A failed upload is deliberately left in `_uploads`, so that `kept_uploads` can report how much of it was saved.
        """
        key = source.fingerprint(metadata.parent_folder_id)
        request = pb.BeginUploadRequest(metadata=metadata, fingerprint=key)
        upload = ResumableUpload(self._sender, source, request, meter, unfinished.get(key))
        self._uploads.add(upload)
        uploaded = upload.run()
        self._uploads.discard(upload)
        return uploaded

    def _upload(self, source: Source, metadata: pb.FileMetadata, meter: Meter) -> Uploaded:
        """Send a whole file in a single, non-resumable request, and compare checksums."""
        pieces = Pieces(source, 0, source.size, meter.moved, limit=self._calls.limit)
        head = pb.UploadFileRequest(metadata=metadata).SerializeToString()
        if source.size <= rpc.SMALL_FILE_BYTES and not self._calls.limit:
            reply = self._sender.send_small(head, pieces)
        else:
            reply = self._sender.send(self._session.gateway.upload, head, pieces)
        uploaded = Uploaded(
            reply.file_id, reply.checksum, source.size, reply.version, dropped_versions=reply.dropped_versions
        )
        # If the response to an earlier attempt was lost, the gateway already has the file and responds before we've
        # read all of it.
        if source.hashed == source.size:
            uploaded.check(source.checksum, metadata.filename)
        return uploaded
