"""An in-process fake gateway that fails on demand, and a meter that records a client's progress."""

from __future__ import annotations

import math
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import TYPE_CHECKING

import grpc
from blake3 import blake3

from cloudgrpc import __version__
from cloudgrpc.client.progress import Unwatched
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.common.network import rpc
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import PartSizeWrong, UploadDiffers, UploadEnded
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.errors import CloudError

DATA = os.urandom((5 << 20) + 5)
FILE_ID = "f" * 32


def checksum_of(data: bytes) -> str:
    return f"blake3:{blake3(data).hexdigest()}"


class FakeGateway(stubs.FileServiceServicer):
    """A fake file service that stores uploads in memory by name. Set its attributes to make it fail."""

    def __init__(self) -> None:
        self.kept: dict[str, bytes] = {}
        self.request_ids: list[str] = []
        self.lost_connections = 0  # number of upcoming calls that lose their connection midway
        self.refusal: CloudError | None = None
        self.refusals = 1_000_000  # number of upcoming calls that fail with `refusal`
        self.checksum = ""  # if not empty, sent instead of the correct checksum
        self.sent_name, self.sent_size, self.sent, self.version = "movie.bin", len(DATA), DATA, 3
        self.asked: list[tuple[int, int]] = []  # offset and version of each download
        self.while_receiving: Callable[[], object] = lambda: None
        self.batches: list[list[str]] = []  # the request_ids of each UploadFiles call
        self.patience_s: dict[str, float] = {}  # timeout of each file's upload call, by file name
        # Errors for the next attempts to upload a file in a batch, by file name.
        self.refused_names: dict[str, list[CloudError]] = {}

    def UploadFiles(  # noqa: N802 - gRPC's name
        self, request: pb.UploadFilesRequest, context: grpc.ServicerContext
    ) -> pb.UploadFilesResponse:
        self.patience_s |= {file.metadata.filename: context.time_remaining() or math.inf for file in request.files}
        self.batches.append([file.metadata.request_id for file in request.files])
        self.while_receiving()
        outcomes = [self._outcome(file) for file in request.files]
        self._maybe_fail(context)
        return pb.UploadFilesResponse(success=True, outcomes=outcomes)

    def _outcome(self, file: pb.SmallFile) -> pb.UploadOutcome:
        if errors := self.refused_names.get(file.metadata.filename):
            error = errors.pop(0)
            return pb.UploadOutcome(error_code=error.code, status=error.status, message=str(error))
        self.kept[file.metadata.filename] = file.content
        return pb.UploadOutcome(file_id=FILE_ID, checksum=self.checksum or checksum_of(file.content), version=1)

    def UploadFile(  # noqa: N802 - gRPC's name
        self, request_iterator: Iterator[pb.UploadFileRequest], context: grpc.ServicerContext
    ) -> pb.UploadFileResponse:
        metadata = next(request_iterator).metadata
        self.request_ids.append(metadata.request_id)
        self.patience_s[metadata.filename] = context.time_remaining() or math.inf
        self._maybe_fail(context)
        self.while_receiving()
        data = b"".join(message.chunk_data for message in request_iterator)
        if len(data) != metadata.file_size:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "sizes differ")
        self.kept[metadata.filename] = data
        return pb.UploadFileResponse(success=True, file_id=FILE_ID, checksum=self.checksum or checksum_of(data))

    def DownloadFile(  # noqa: N802 - gRPC's name
        self, request: pb.DownloadFileRequest, context: grpc.ServicerContext
    ) -> Iterator[pb.DownloadFileResponse]:
        self.asked.append((request.offset, request.version))
        info = pb.FileInfo(
            filename=self.sent_name,
            file_size=self.sent_size,
            checksum=self.checksum or checksum_of(self.sent),
            version=self.version,
            offset=request.offset,
        )
        yield pb.DownloadFileResponse(file_info=info)
        remaining = self.sent[request.offset :]
        yield pb.DownloadFileResponse(chunk_data=remaining[: 1 << 20])
        self._maybe_fail(context)
        for start in range(1 << 20, max(len(remaining), (1 << 20) + 1), 4 << 20):
            yield pb.DownloadFileResponse(chunk_data=remaining[start : start + (4 << 20)])

    def _maybe_fail(self, context: grpc.ServicerContext) -> None:
        if self.lost_connections:
            self.lost_connections -= 1
            context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")
        if self.refusal and self.refusals:
            self.refusals -= 1
            reject(context, self.refusal)

    def _not_offered(self, request: object, context: grpc.ServicerContext) -> None:
        context.abort(grpc.StatusCode.UNIMPLEMENTED, "")

    ListFiles = DeleteFile = GetFileMetadata = CreateFolder = _not_offered  # type: ignore[assignment]
    ShareFile = GetSharedFiles = ResolvePath = MoveFile = RenameFile = _not_offered  # type: ignore[assignment]
    CopyFile = DeleteFolder = SearchFiles = DownloadFiles = _not_offered  # type: ignore[assignment]
    GetPhotoDetails = SetCaptions = _not_offered  # type: ignore[assignment]
    ListPhotoMonths = ListPhotos = ListRecentFiles = _not_offered  # type: ignore[assignment]
    ListFavourites = SetFavourite = SetPhotoDate = _not_offered  # type: ignore[assignment]
    SetHidden = SetScreenshotsHidden = ListHidden = ImportPhotoMarks = _not_offered  # type: ignore[assignment]
    ListOnThisDay = GetOnThisDayChoices = SetOnThisDayChoices = _not_offered  # type: ignore[assignment]


class FakeUploads(stubs.UploadServiceServicer):
    """A fake upload service. It stores complete chunks in memory."""

    def __init__(self) -> None:
        self.begin_requests: dict[str, pb.BeginUploadRequest] = {}  # BeginUpload request by upload ID
        self.chunks: dict[str, dict[int, bytes]] = {}
        self.answers: dict[str, pb.FinishUploadResponse] = {}
        # The first chunk's position and the chunk count of each PutChunks call.
        self.puts: list[tuple[int, int]] = []
        self.dropped: list[str] = []
        # The number of upcoming streams that lose their connection, each after `chunks_a_try` chunks.
        self.lost_connections = 0
        self.chunks_a_try = 1
        self.lost_begins = 0  # number of upcoming BeginUpload responses to drop
        self.lost_answers = 0  # number of upcoming FinishUpload responses to drop
        self.is_away = False  # if True, calls fail as if the gateway were offline
        self.refusal: CloudError | None = None  # the error that PutChunks returns
        self.while_receiving: Callable[[], object] = lambda: None  # called after each chunk

    def FindContents(  # noqa: N802 - gRPC's name
        self, request: pb.FindContentsRequest, context: grpc.ServicerContext
    ) -> pb.FindContentsResponse:
        return pb.FindContentsResponse(success=True, found=[False] * len(request.contents))

    def BeginUpload(  # noqa: N802 - gRPC's name
        self, request: pb.BeginUploadRequest, context: grpc.ServicerContext
    ) -> pb.BeginUploadResponse:
        known = [
            key
            for key, begun in self.begin_requests.items()
            if begun.metadata.request_id == request.metadata.request_id
        ]
        upload_id = known[0] if known else f"{len(self.begin_requests):032x}"
        self.begin_requests[upload_id] = request
        self.chunks.setdefault(upload_id, {})
        if self.lost_begins:
            self.lost_begins -= 1
            context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")
        return pb.BeginUploadResponse(success=True, upload=self.status(upload_id))

    def PutChunks(  # noqa: N802 - gRPC's name
        self, request_iterator: Iterator[pb.PutChunksRequest], context: grpc.ServicerContext
    ) -> pb.PutChunksResponse:
        self._check_online(context)
        if self.refusal:
            reject(context, self.refusal)
        header = next(request_iterator).header
        self.puts.append((header.first, header.count))
        chunks, size = self.chunks[header.upload_id], self.begin_requests[header.upload_id].metadata.file_size
        data, number = b"", 0
        for message in request_iterator:
            data += message.chunk_data
            position = header.first + number
            length = min(CHUNK_BYTES, size - position * CHUNK_BYTES)
            assert len(data) <= length, "a message ends where its chunk ends"
            if len(data) == length:
                chunks[position], data, number = data, b"", number + 1
                self.while_receiving()
                self._check_online(context)
                if self.lost_connections and number == self.chunks_a_try:
                    self.lost_connections -= 1
                    context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")
        if number != header.count:
            reject(context, PartSizeWrong(announced=header.count, received=number))
        return pb.PutChunksResponse(success=True, chunks_stored=number)

    def GetUpload(  # noqa: N802 - gRPC's name
        self, request: pb.GetUploadRequest, context: grpc.ServicerContext
    ) -> pb.GetUploadResponse:
        self._check_online(context)
        if request.upload_id in self.dropped:
            reject(context, UploadEnded())
        return pb.GetUploadResponse(success=True, upload=self.status(request.upload_id))

    def ListUploads(  # noqa: N802 - gRPC's name
        self, request: pb.ListUploadsRequest, context: grpc.ServicerContext
    ) -> pb.ListUploadsResponse:
        unfinished = self.begin_requests.keys() - self.answers.keys() - set(self.dropped)
        return pb.ListUploadsResponse(success=True, uploads=map(self.status, sorted(unfinished)))

    def FinishUpload(  # noqa: N802 - gRPC's name
        self, request: pb.FinishUploadRequest, context: grpc.ServicerContext
    ) -> pb.FinishUploadResponse:
        self._check_online(context)
        data = self.content(request.upload_id)
        if request.checksum != checksum_of(data):
            reject(context, UploadDiffers(name="it"))
        response = pb.FinishUploadResponse(success=True, file_id=FILE_ID, checksum=request.checksum, version=1)
        self.answers[request.upload_id] = response
        if self.lost_answers:
            self.lost_answers -= 1
            context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")
        return response

    def CancelUpload(  # noqa: N802 - gRPC's name
        self, request: pb.CancelUploadRequest, context: grpc.ServicerContext
    ) -> pb.CancelUploadResponse:
        self.dropped.append(request.upload_id)
        return pb.CancelUploadResponse(success=True)

    def _check_online(self, context: grpc.ServicerContext) -> None:
        if self.is_away:
            context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")

    def content(self, upload_id: str) -> bytes:
        return b"".join(data for _, data in sorted(self.chunks[upload_id].items()))

    def status(self, upload_id: str) -> pb.UploadStatus:
        request, chunks = self.begin_requests[upload_id], self.chunks[upload_id]
        return pb.UploadStatus(
            upload_id=upload_id,
            filename=request.metadata.filename,
            file_size=request.metadata.file_size,
            fingerprint=request.fingerprint,
            chunk_bytes=CHUNK_BYTES,
            stored=[pb.ChunkSpan(first=position, count=1) for position in sorted(chunks)],
            stored_bytes=sum(map(len, chunks.values())),
            ends_at="2030-01-01T00:00:00.000Z",
            file_id=FILE_ID if upload_id in self.answers else "",
        )


def reject(context: grpc.ServicerContext, error: CloudError) -> None:
    context.set_trailing_metadata(rpc.trailers_of(error))
    context.abort(rpc.status_of(error), str(error))


class RecordingProgressMeter(Unwatched):
    def __init__(self) -> None:
        self.steps: list[int] = []
        self.kept_bytes = 0

    def moved(self, count: int) -> None:
        self.steps.append(count)

    def kept(self, count: int) -> None:
        self.kept_bytes += count

    @property
    def total(self) -> int:
        return sum(self.steps)


class VersionInterceptor(grpc.ServerInterceptor):
    """Name this version in the response to every unary request, as a gateway does."""

    def intercept_service(self, continuation, handler_call_details):
        handler = continuation(handler_call_details)
        if handler is None or handler.unary_unary is None:
            return handler

        def respond(request, context):
            context.set_trailing_metadata(((rpc.VERSION_KEY, __version__),))
            return handler.unary_unary(request, context)

        return handler._replace(unary_unary=respond)


def build_server(threads: int) -> grpc.Server:
    """Return a server that passes the client's version check, for fake services to be added to."""
    methods = {"GetTerms": grpc.unary_unary_rpc_method_handler(lambda _request, _context: b"")}
    handlers = [grpc.method_handlers_generic_handler("cloudstorage.AuthService", methods)]
    return grpc.server(ThreadPoolExecutor(threads), handlers, [VersionInterceptor()], options=rpc.SERVER_OPTIONS)


@contextmanager
def serving(fake: FakeGateway, uploads: FakeUploads | None = None) -> Iterator[Session]:
    server = build_server(threads=16)
    stubs.add_FileServiceServicer_to_server(fake, server)
    stubs.add_UploadServiceServicer_to_server(uploads or FakeUploads(), server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    with Gateway(f"127.0.0.1:{port}") as gateway:
        yield Session(gateway, "token")
    server.stop(0).wait()
