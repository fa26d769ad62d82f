"""Receive large files by tus 1.0, the protocol for uploads that continue after a lost connection.

POST /uploads          begin, or find the unfinished upload of the same file again
HEAD /uploads/{id}     how much is stored
PATCH /uploads/{id}    send more; the one that sends the last chunk finishes the upload
DELETE /uploads/{id}   cancel

A PATCH may have any length. If its connection breaks, the bytes after the last whole chunk may have to be sent again.
https://tus.io/protocols/resumable-upload explains the headers.
"""

from __future__ import annotations

import asyncio
import base64
from dataclasses import dataclass
from email.utils import formatdate
from functools import partial
from typing import TYPE_CHECKING, TypeAlias

from starlette.datastructures import MutableHeaders
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.api.grpc.services import upload_stream
from cloudgrpc.api.grpc.services.upload import valid_fingerprint, valid_upload_id
from cloudgrpc.api.http import parameters
from cloudgrpc.api.http.http_calls import error_response
from cloudgrpc.api.http.request_body import RequestBody, length_of
from cloudgrpc.errors import InvalidField, UploadEnded, UploadInUse, UploadMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.actions.transfers.ordered_uploads import OrderedUploads
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.errors import CloudError
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.transfers.upload_sessions import Session
    from cloudgrpc.meta.transfers.upload_tails import Progress

    # A step answers a person's request about the upload with an ID.
    Step: TypeAlias = Callable[[Request, Person, str], Awaitable[Response]]

PATH = "/uploads"
BEGIN_RPC = "UploadService/BeginUpload"
VERSION = "1.0.0"
EXTENSIONS = "creation,creation-with-upload,expiration,termination"
CONTENT = "application/offset+octet-stream"
# A phone that changes its network continues on a new connection, while the old one still seems to be open. So a sender
# that is silent for this long makes way for the next one.
SILENCE_S = 3.0

# This many characters of an upload's metadata are kept, for answering HEAD.
METADATA_LETTERS = 2048


def routes(calls: HttpCalls, ordered: OrderedUploads) -> list[Route]:
    uploads = TusUploads(ordered)

    async def begin_own(request: Request) -> Response:
        return await uploads.begin(request, await calls.caller_of(request))

    async def continue_own(step: Step, request: Request) -> Response:
        return await step(request, await calls.caller_of(request), request.path_params["upload_id"])

    begin = _Endpoint(calls, {"POST": (BEGIN_RPC, begin_own)})
    one = _Endpoint(calls, {verb: (rpc, partial(continue_own, step)) for verb, (rpc, step) in uploads.steps().items()})
    return [
        Route(PATH, begin, methods=["POST", "OPTIONS"]),
        Route(f"{PATH}/{{upload_id}}", one, methods=["HEAD", "PATCH", "DELETE", "POST", "OPTIONS"]),
    ]


class _Endpoint:
    """An ASGI app for one address. `verbs`: the RPC that does the same, and the function that answers."""

    def __init__(
        self, calls: HttpCalls, verbs: Mapping[str, tuple[str, Callable[[Request], Awaitable[Response]]]]
    ) -> None:
        self._calls = calls
        self._verbs = verbs

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def marked(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message)["Tus-Resumable"] = VERSION
            await send(message)

        request = Request(scope, receive, marked)
        verb = request.method
        # A POST may stand for another method, because some networks block the others.
        if verb == "POST":
            verb = request.headers.get("x-http-method-override", verb).upper()
        if verb == "OPTIONS":
            await Response(status_code=204, headers={"Tus-Version": VERSION, "Tus-Extension": EXTENSIONS})(
                scope, receive, marked
            )
        elif verb not in self._verbs:
            await Response(status_code=405, headers={"Allow": ", ".join([*self._verbs, "OPTIONS"])})(
                scope, receive, marked
            )
        elif request.headers.get("tus-resumable") != VERSION:
            response = error_response(InvalidField(field="Tus-Resumable", reason=f"must be {VERSION}"))
            response.status_code = 412
            response.headers["Tus-Version"] = VERSION
            await response(scope, receive, marked)
        else:
            method, answer = self._verbs[verb]
            await self._calls.run(request, method, answer, marked, _report)


@dataclass(frozen=True)
class _Sender:
    """The connection that sends an upload."""

    body: RequestBody
    work: asyncio.Task[Progress]


class TusUploads:
    def __init__(self, uploads: OrderedUploads) -> None:
        self._uploads = uploads
        self._sessions = uploads.sessions
        # The keys are upload IDs.
        self._senders: dict[str, _Sender] = {}

    def steps(self) -> dict[str, tuple[str, Step]]:
        """Return the methods of HTTP for an upload that has begun, each with the RPC that does the same."""
        return {
            "HEAD": ("UploadService/GetUpload", self.report),
            "PATCH": ("UploadService/PutChunks", self.receive),
            "DELETE": ("UploadService/CancelUpload", self.cancel),
        }

    async def begin(self, request: Request, caller: Caller) -> Response:
        """Create an upload, or find the unfinished one with the same fingerprint, and store a body that comes with it.

        An empty file is finished at once, because no PATCH will follow.
        """
        about = metadata_in(request.headers.get("upload-metadata", ""))
        expected = about.get("expected_version", "")
        expected_version = parameters.to_number(expected, "expected_version") if expected else None
        metadata = pb.FileMetadata(
            filename=about.get("filename", ""),
            parent_folder_id=about.get("parent", ""),
            file_size=bytes_in(request, "Upload-Length"),
            # Most clients call the MIME type "filetype".
            mime_type=about.get("mime") or about.get("filetype", ""),
            expected_version=expected_version,
            attributes=parameters.attributes(about),
            only_if_changed=about.get("only_if_changed") == "1",
        )
        fingerprint = valid_fingerprint(about.get("fingerprint", ""))
        session = await self._sessions.begin(upload_stream.request_of(caller, metadata), fingerprint, is_resumed=True)
        # The metadata is stored, because tus returns it in the answer to HEAD.
        await self._uploads.describe(session.upload_id, _kept(request.headers.get("upload-metadata", "")))
        if not session.size_bytes:
            await self._sessions.finish(caller, session.upload_id, "")
        progress = await self._uploads.find(caller, session.upload_id)
        # If the upload is continued, its beginning is of use only together with all the rest.
        is_of_use = not progress.offset or length_of(request) == session.size_bytes
        if request.headers.get("content-type") == CONTENT and session.size_bytes and is_of_use:
            progress = await self._receive(request, caller, progress.session, 0, expected_version)
        # An upload that is continued may have begun with another expectation, so the address holds the new one.
        query = f"?expected_version={expected}" if expected else ""
        return response_with(201, progress, Location=f"{PATH}/{session.upload_id}{query}")

    async def report(self, request: Request, caller: Person, upload_id: str) -> Response:
        progress = await self._find(caller, upload_id)
        metadata = {"Upload-Metadata": progress.metadata} if progress.metadata else {}
        return response_with(200, progress, **{"Upload-Length": str(progress.session.size_bytes)}, **metadata)

    async def receive(self, request: Request, caller: Person, upload_id: str) -> Response:
        if request.headers.get("content-type") != CONTENT:
            error = error_response(InvalidField(field="Content-Type", reason=f"must be {CONTENT}"))
            error.status_code = 415
            return error
        progress = await self._find(caller, upload_id)
        offset = bytes_in(request, "Upload-Offset")
        if offset != progress.offset:
            raise UploadMoved(offset=progress.offset, sent=offset)
        if not progress.session.answer:
            expected_version = parameters.number(request, "expected_version")
            progress = await self._receive(request, caller, progress.session, offset, expected_version)
        return response_with(204, progress)

    async def cancel(self, _request: Request, caller: Person, upload_id: str) -> Response:
        await self._sessions.cancel(caller, valid_upload_id(upload_id))
        return Response(status_code=204)

    async def _find(self, caller: Person, upload_id: str) -> Progress:
        """Return the upload that a request names, after ending a connection that no longer sends it."""
        upload_id = valid_upload_id(upload_id)
        # The upload is looked up first, so that only its owner can end a connection.
        progress = await self._uploads.find(caller, upload_id)
        sender = self._senders.get(upload_id)
        if sender is None or sender.body.silence_s <= SILENCE_S:
            return progress
        del self._senders[upload_id]
        sender.work.cancel()
        # The cancelled task still stores the chunks that have arrived.
        await asyncio.wait([sender.work])
        return await self._uploads.find(caller, upload_id)

    async def _receive(
        self, request: Request, caller: Person, session: Session, offset: int, expected_version: int | None
    ) -> Progress:
        """Store the content that a request brings, and finish the upload if that was the last.

        Raises: UploadInUse, InvalidField, and what `OrderedUploads.put` and `UploadSessions.finish` raise.
        """
        left = session.size_bytes - offset
        length = length_of(request)
        if (length or 0) > left:
            raise InvalidField(field="Content-Length", reason=f"must be at most {left}, the remaining size of the file")
        if session.upload_id in self._senders:
            raise UploadInUse
        body = RequestBody(request, left)

        async def work() -> Progress:
            progress = await self._uploads.put(caller, session, offset, length, body.read_unbroken)
            if progress.session.stored_bytes < session.size_bytes:
                return progress
            await self._sessions.finish(caller, session.upload_id, "", expected_version)
            return await self._uploads.find(caller, session.upload_id)

        sender = _Sender(body, asyncio.create_task(work()))
        self._senders[session.upload_id] = sender
        try:
            progress = await sender.work
        except asyncio.CancelledError:
            if self._senders.get(session.upload_id) is sender:
                raise
            # Another connection has taken the upload over.
            raise UploadInUse from None
        finally:
            if self._senders.get(session.upload_id) is sender:
                del self._senders[session.upload_id]
        return progress


def _report(error: CloudError) -> Response:
    response = error_response(error)
    if isinstance(error, UploadEnded):
        # After this status, clients begin the upload again.
        response.status_code = 410
    return response


def response_with(status: int, progress: Progress, **headers: str) -> Response:
    """Return a response with the state of an upload."""
    session = progress.session
    state = {"Upload-Offset": str(progress.offset), "Upload-Expires": _date(session.ends_at)}
    if answer := session.answer:
        state = {
            "Upload-Offset": str(session.size_bytes),
            "Cloudgrpc-File-Id": answer.file_id,
            "Cloudgrpc-Version": str(answer.version),
            "Cloudgrpc-Checksum": answer.digest,
        }
    return Response(status_code=status, headers={"Cache-Control": "no-store", **state, **headers})


def _date(moment_us: int) -> str:
    return formatdate(moment_us // 1_000_000, usegmt=True)


def bytes_in(request: Request, header: str) -> int:
    text = request.headers.get(header, "")
    if not (text.isascii() and text.isdigit() and len(text) < 19):
        raise InvalidField(field=header, reason="must be a number of bytes")
    return int(text)


def _kept(metadata: str) -> str:
    """Return as many of the first pairs as fit into METADATA_LETTERS."""
    return metadata if len(metadata) <= METADATA_LETTERS else metadata[:METADATA_LETTERS].rpartition(",")[0].rstrip()


def metadata_in(header: str) -> dict[str, str]:
    """Return what a client says about the file: names and values in Base64. Raises: InvalidField."""
    try:
        pairs = [part.strip().partition(" ") for part in header.split(",") if part.strip()]
        return {name: base64.b64decode(value, validate=True).decode() for name, _, value in pairs}
    except ValueError as error:
        raise InvalidField(
            field="Upload-Metadata", reason="must be a list of keys with Base64-encoded values"
        ) from error
