"""Receive large files using tus 1.0, a protocol for uploads that can resume after a lost connection.

    POST /uploads          create an upload, or find an unfinished upload of the same file
    HEAD /uploads/{id}     report how much has been stored
    PATCH /uploads/{id}    send more data; the request with the last chunk finishes the upload
    DELETE /uploads/{id}   cancel the upload

A PATCH can be any length. If its connection drops, the bytes after the last complete chunk may have to be resent. The
headers are described at https://tus.io/protocols/resumable-upload.
"""

from __future__ import annotations

import asyncio
import base64
from dataclasses import dataclass
from email.utils import formatdate
from functools import partial
from typing import TYPE_CHECKING

from starlette.datastructures import MutableHeaders
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.errors import InvalidField, UploadEnded, UploadInUse, UploadMoved
from cloudgrpc.gateway.api.grpc.services import upload_stream
from cloudgrpc.gateway.api.grpc.services.upload import parse_fingerprint, parse_upload_id
from cloudgrpc.gateway.api.http import parameters
from cloudgrpc.gateway.api.http.http_calls import build_error_response
from cloudgrpc.gateway.api.http.request_body import RequestBody, get_content_length
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.actions.transfers.ordered_uploads import OrderedUploads
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.upload_sessions import Session
    from cloudgrpc.gateway.meta.transfers.upload_tails import OrderedUploadProgress

    # A handler for a request about an existing upload. Takes the request, the caller and the upload ID.
    type UploadHandler = Callable[[Request, Principal, str], Awaitable[Response]]

PATH = "/uploads"
BEGIN_RPC = "UploadService/BeginUpload"
VERSION = "1.0.0"
EXTENSIONS = "creation,creation-with-upload,expiration,termination"
CONTENT_TYPE = "application/offset+octet-stream"
# When a phone switches networks, it resumes on a new connection while the old one still appears to be open. So a new
# connection can take over an upload once the old one has been idle for this long.
IDLE_TIMEOUT_S = 3.0

# The maximum length of the upload metadata that is stored for HEAD responses.
MAX_METADATA_CHARS = 2048


def build_routes(runner: HttpRequestRunner, ordered: OrderedUploads) -> list[Route]:
    uploads = TusUploads(ordered)

    async def begin_own(request: Request) -> Response:
        return await uploads.begin(request, await runner.authenticate(request))

    async def continue_own_upload(step: UploadHandler, request: Request) -> Response:
        return await step(request, await runner.authenticate(request), request.path_params["upload_id"])

    create_endpoint = _Endpoint(runner, {"POST": (BEGIN_RPC, begin_own)})
    upload_endpoint = _Endpoint(
        runner, {verb: (rpc, partial(continue_own_upload, handler)) for verb, (rpc, handler) in uploads.steps().items()}
    )
    return [
        Route(PATH, create_endpoint, methods=["POST", "OPTIONS"]),
        Route(f"{PATH}/{{upload_id}}", upload_endpoint, methods=["HEAD", "PATCH", "DELETE", "POST", "OPTIONS"]),
    ]


class _Endpoint:
    """An ASGI app for one URL. `verbs` maps each HTTP method to its equivalent RPC and its handler."""

    def __init__(
        self, runner: HttpRequestRunner, verbs: Mapping[str, tuple[str, Callable[[Request], Awaitable[Response]]]]
    ) -> None:
        self._runner = runner
        self._verbs = verbs

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message)["Tus-Resumable"] = VERSION
            await send(message)

        request = Request(scope, receive, send_with_headers)
        verb = request.method
        # Some networks block the other HTTP methods, so clients can tunnel them through POST.
        if verb == "POST":
            verb = request.headers.get("x-http-method-override", verb).upper()
        if verb == "OPTIONS":
            await Response(status_code=204, headers={"Tus-Version": VERSION, "Tus-Extension": EXTENSIONS})(
                scope, receive, send_with_headers
            )
        elif verb not in self._verbs:
            await Response(status_code=405, headers={"Allow": ", ".join([*self._verbs, "OPTIONS"])})(
                scope, receive, send_with_headers
            )
        elif request.headers.get("tus-resumable") != VERSION:
            response = build_error_response(InvalidField(field="Tus-Resumable", reason=f"must be {VERSION}"))
            response.status_code = 412
            response.headers["Tus-Version"] = VERSION
            await response(scope, receive, send_with_headers)
        else:
            method, handler = self._verbs[verb]
            await self._runner.run(request, method, handler, send_with_headers, _build_tus_error_response)


@dataclass(frozen=True)
class _TusConnection:
    """The connection that is currently sending an upload."""

    body: RequestBody
    work: asyncio.Task[OrderedUploadProgress]


class TusUploads:
    def __init__(self, uploads: OrderedUploads) -> None:
        self._uploads = uploads
        self._sessions = uploads.sessions
        # Keyed by upload ID.
        self._senders: dict[str, _TusConnection] = {}

    def steps(self) -> dict[str, tuple[str, UploadHandler]]:
        """Map each HTTP method for an existing upload to its equivalent RPC and its handler."""
        return {
            "HEAD": ("UploadService/GetUpload", self.report),
            "PATCH": ("UploadService/PutChunks", self.receive),
            "DELETE": ("UploadService/CancelUpload", self.cancel),
        }

    async def begin(self, request: Request, caller: Caller) -> Response:
        """Create an upload or resume an unfinished one with the same fingerprint, and store any request body.

        An empty file is finished immediately, because no PATCH will follow.
        """
        fields = parse_metadata(request.headers.get("upload-metadata", ""))
        expected = fields.get("expected_version", "")
        expected_version = parameters.parse_number(expected, "expected_version") if expected else None
        metadata = pb.FileMetadata(
            filename=fields.get("filename", ""),
            parent_folder_id=fields.get("parent", ""),
            file_size=parse_size_header(request, "Upload-Length"),
            # Most clients call the MIME type "filetype".
            mime_type=fields.get("mime") or fields.get("filetype", ""),
            expected_version=expected_version,
            attributes=parameters.parse_attributes(fields),
            only_if_changed=fields.get("only_if_changed") == "1",
        )
        fingerprint = parse_fingerprint(fields.get("fingerprint", ""))
        session = await self._sessions.begin(
            upload_stream.parse_request(caller, metadata), fingerprint, is_resumed=True
        )
        # tus requires the metadata to be returned in HEAD responses.
        await self._uploads.set_metadata(
            session.upload_id, _truncate_metadata(request.headers.get("upload-metadata", ""))
        )
        if not session.size_bytes:
            await self._sessions.finish(caller, session.upload_id, "")
        progress = await self._uploads.find(caller, session.upload_id)
        # This request's body starts at offset 0. If the upload already has data, only store the body if it's the whole
        # file.
        is_body_useful = not progress.offset or get_content_length(request) == session.size_bytes
        if request.headers.get("content-type") == CONTENT_TYPE and session.size_bytes and is_body_useful:
            progress = await self._receive(request, caller, progress.session, 0, expected_version)
        # A resumed upload may have been created with a different `expected_version`. Put this request's value in the
        # upload URL, so that later requests use it.
        query = f"?expected_version={expected}" if expected else ""
        return build_progress_response(201, progress, Location=f"{PATH}/{session.upload_id}{query}")

    async def report(self, request: Request, caller: Principal, upload_id: str) -> Response:
        progress = await self._find(caller, upload_id)
        metadata = {"Upload-Metadata": progress.metadata} if progress.metadata else {}
        return build_progress_response(200, progress, **{"Upload-Length": str(progress.session.size_bytes)}, **metadata)

    async def receive(self, request: Request, caller: Principal, upload_id: str) -> Response:
        if request.headers.get("content-type") != CONTENT_TYPE:
            error = build_error_response(InvalidField(field="Content-Type", reason=f"must be {CONTENT_TYPE}"))
            error.status_code = 415
            return error
        progress = await self._find(caller, upload_id)
        offset = parse_size_header(request, "Upload-Offset")
        if offset != progress.offset:
            raise UploadMoved(offset=progress.offset, sent=offset)
        if not progress.session.answer:
            expected_version = parameters.get_number(request, "expected_version")
            progress = await self._receive(request, caller, progress.session, offset, expected_version)
        return build_progress_response(204, progress)

    async def cancel(self, _request: Request, caller: Principal, upload_id: str) -> Response:
        await self._sessions.cancel(caller, parse_upload_id(upload_id))
        return Response(status_code=204)

    async def _find(self, caller: Principal, upload_id: str) -> OrderedUploadProgress:
        """Return an upload's progress, first aborting the connection that is sending it if that has stalled."""
        upload_id = parse_upload_id(upload_id)
        # Look up the upload first, so that only its owner can abort a connection.
        progress = await self._uploads.find(caller, upload_id)
        connection = self._senders.get(upload_id)
        if connection is None or connection.body.silence_s <= IDLE_TIMEOUT_S:
            return progress
        del self._senders[upload_id]
        connection.work.cancel()
        # The cancelled task still stores the chunks that it has already received.
        await asyncio.wait([connection.work])
        return await self._uploads.find(caller, upload_id)

    async def _receive(
        self, request: Request, caller: Principal, session: Session, offset: int, expected_version: int | None
    ) -> OrderedUploadProgress:
        """Store the request body, and finish the upload if the file is now complete.

        Raises: UploadInUse, InvalidField, and the errors of `OrderedUploads.put` and `UploadSessions.finish`.
        """
        remaining_bytes = session.size_bytes - offset
        length = get_content_length(request)
        if (length or 0) > remaining_bytes:
            raise InvalidField(
                field="Content-Length", reason=f"must be at most {remaining_bytes}, the remaining size of the file"
            )
        if session.upload_id in self._senders:
            raise UploadInUse
        body = RequestBody(request, remaining_bytes)

        async def receive_body() -> OrderedUploadProgress:
            progress = await self._uploads.put(caller, session, offset, length, body.read_strict)
            if progress.session.stored_bytes < session.size_bytes:
                return progress
            await self._sessions.finish(caller, session.upload_id, "", expected_version)
            return await self._uploads.find(caller, session.upload_id)

        connection = _TusConnection(body, asyncio.create_task(receive_body()))
        self._senders[session.upload_id] = connection
        try:
            progress = await connection.work
        except asyncio.CancelledError:
            if self._senders.get(session.upload_id) is connection:
                raise
            # Another connection has taken over the upload.
            raise UploadInUse from None
        finally:
            if self._senders.get(session.upload_id) is connection:
                del self._senders[session.upload_id]
        return progress


def _build_tus_error_response(error: CloudError) -> Response:
    response = build_error_response(error)
    if isinstance(error, UploadEnded):
        # This status makes clients restart the upload.
        response.status_code = 410
    return response


def build_progress_response(status: int, progress: OrderedUploadProgress, **headers: str) -> Response:
    """Return a response whose headers report the upload's progress."""
    session = progress.session
    state = {"Upload-Offset": str(progress.offset), "Upload-Expires": _format_http_date(session.ends_at)}
    if result := session.answer:
        state = {
            "Upload-Offset": str(session.size_bytes),
            "Cloudgrpc-File-Id": result.file_id,
            "Cloudgrpc-Version": str(result.version),
            "Cloudgrpc-Checksum": result.digest,
        }
    return Response(status_code=status, headers={"Cache-Control": "no-store", **state, **headers})


def _format_http_date(timestamp_us: int) -> str:
    return formatdate(timestamp_us // 1_000_000, usegmt=True)


def parse_size_header(request: Request, header: str) -> int:
    text = request.headers.get(header, "")
    if not (text.isascii() and text.isdigit() and len(text) < 19):
        raise InvalidField(field=header, reason="must be a number of bytes")
    return int(text)


def _truncate_metadata(metadata: str) -> str:
    """Truncate the metadata to `MAX_METADATA_CHARS` characters, keeping only whole key-value pairs."""
    return (
        metadata if len(metadata) <= MAX_METADATA_CHARS else metadata[:MAX_METADATA_CHARS].rpartition(",")[0].rstrip()
    )


def parse_metadata(header: str) -> dict[str, str]:
    """Parse the Upload-Metadata header, a list of keys with Base64-encoded values. Raises: InvalidField."""
    try:
        pairs = [part.strip().partition(" ") for part in header.split(",") if part.strip()]
        return {name: base64.b64decode(value, validate=True).decode() for name, _, value in pairs}
    except ValueError as error:
        raise InvalidField(
            field="Upload-Metadata", reason="must be a list of keys with Base64-encoded values"
        ) from error
