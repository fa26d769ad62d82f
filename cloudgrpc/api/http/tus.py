"""Receive large files by tus 1.0, the protocol for uploads that continue after a lost connection.

POST /uploads          begin, or find the unfinished upload of the same file again
HEAD /uploads/{id}     how much is stored
PATCH /uploads/{id}    send more; the one that sends the last chunk finishes the upload
DELETE /uploads/{id}   cancel

The gateway keeps whole chunks only. So an offset is a multiple of the chunk size, and the rest of a PATCH that ends
within a chunk has to be sent again. https://tus.io/protocols/resumable-upload explains the headers.
"""

from __future__ import annotations

import asyncio
import base64
from dataclasses import dataclass
from email.utils import formatdate
from typing import TYPE_CHECKING

from starlette.datastructures import MutableHeaders
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.api.http import parameters
from cloudgrpc.api.http.http_calls import error_response
from cloudgrpc.api.http.request_body import RequestBody, length_of
from cloudgrpc.api.services import upload_stream
from cloudgrpc.api.services.upload import valid_fingerprint, valid_upload_id
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, chunk_count
from cloudgrpc.errors import InvalidField, PartSizeWrong, UploadInUse, UploadMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.actions.transfers.upload_sessions import UploadSessions
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.transfers.upload_sessions import Session
    from cloudgrpc.meta.transfers.uploads import Answer

PATH = "/uploads"
VERSION = "1.0.0"
EXTENSIONS = "creation,creation-with-upload,expiration,termination"
CONTENT = "application/offset+octet-stream"
# A phone that changes its network continues on a new connection, while the old one still seems to be open. So a sender
# that is silent for this long makes way for the next one.
SILENCE_S = 3.0


def routes(calls: HttpCalls, sessions: UploadSessions) -> list[Route]:
    uploads = TusUploads(calls, sessions)
    begin = _Endpoint(calls, {"POST": ("UploadService/BeginUpload", uploads.begin)})
    one = _Endpoint(
        calls,
        {
            "HEAD": ("UploadService/GetUpload", uploads.report),
            "PATCH": ("UploadService/PutChunks", uploads.receive),
            "DELETE": ("UploadService/CancelUpload", uploads.cancel),
        },
    )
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
        if verb == "POST":  # for networks that block other methods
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
            await self._calls.run(request, method, answer, marked)


@dataclass(frozen=True)
class _Sender:
    """The connection that sends an upload."""

    body: RequestBody
    work: asyncio.Task[Answer | None]


class TusUploads:
    def __init__(self, calls: HttpCalls, sessions: UploadSessions) -> None:
        self._calls = calls
        self._sessions = sessions
        self._senders: dict[str, _Sender] = {}  # by upload

    async def begin(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        about = _metadata(request.headers.get("upload-metadata", ""))
        expected = about.get("expected_version", "")
        expected_version = parameters.to_number(expected, "expected_version") if expected else None
        metadata = pb.FileMetadata(
            filename=about.get("filename", ""),
            parent_folder_id=about.get("parent", ""),
            file_size=_bytes(request, "Upload-Length"),
            mime_type=about.get("mime") or about.get("filetype", ""),  # most clients call it filetype
            expected_version=expected_version,
            attributes=parameters.attributes(about),
            only_if_changed=about.get("only_if_changed") == "1",
        )
        fingerprint = valid_fingerprint(about.get("fingerprint", ""))
        session = await self._sessions.begin(upload_stream.wish(caller, metadata), fingerprint, is_resumed=True)
        answer = None
        if not session.size_bytes:
            answer = await self._sessions.finish(caller, session.upload_id, "")
        elif request.headers.get("content-type") == CONTENT:
            session, answer = await self._receive(request, caller, session, 0, expected_version)
        # An upload that is continued may have begun with another expectation, so the address holds the new one.
        query = f"?expected_version={expected}" if expected else ""
        return _response(201, session, answer, Location=f"{PATH}/{session.upload_id}{query}")

    async def report(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        session = await self._find(request, caller)
        return _response(200, session, session.answer, **{"Upload-Length": str(session.size_bytes)})

    async def receive(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        if request.headers.get("content-type") != CONTENT:
            error = error_response(InvalidField(field="Content-Type", reason=f"must be {CONTENT}"))
            error.status_code = 415
            return error
        session, offset = await self._find(request, caller), _bytes(request, "Upload-Offset")
        if offset != _offset(session):
            raise UploadMoved(offset=_offset(session), sent=offset)
        if session.answer:
            return _response(204, session, session.answer)
        expected_version = parameters.number(request, "expected_version")
        return _response(204, *await self._receive(request, caller, session, offset, expected_version))

    async def cancel(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        await self._sessions.cancel(caller, valid_upload_id(request.path_params["upload_id"]))
        return Response(status_code=204)

    async def _find(self, request: Request, caller: Caller) -> Session:
        """Return the upload that a request names, after ending a connection that no longer sends it."""
        upload_id = valid_upload_id(request.path_params["upload_id"])
        session = await self._sessions.find(caller, upload_id)  # first, so that only its owner ends a connection
        sender = self._senders.get(upload_id)
        if sender is None or sender.body.silence_s <= SILENCE_S:
            return session
        del self._senders[upload_id]
        sender.work.cancel()
        await asyncio.wait([sender.work])  # it keeps the chunks that have arrived
        return await self._sessions.find(caller, upload_id)

    async def _receive(
        self, request: Request, caller: Caller, session: Session, offset: int, expected_version: int | None
    ) -> tuple[Session, Answer | None]:
        """Store the content that a request brings, and finish the upload if that was the last.

        Raises: UploadInUse, InvalidField, and what `UploadSessions.put` and `finish` raise.
        """
        left, length = session.size_bytes - offset, length_of(request)
        count = chunk_count(left) if length is None or length == left else length // CHUNK_BYTES
        if not count or (length or 0) > left:
            reason = f"must be {left}, the rest of the file, or less but at least {CHUNK_BYTES}"
            raise InvalidField(field="Content-Length", reason=reason)
        if session.upload_id in self._senders:
            raise UploadInUse
        body = RequestBody(request, min(count * CHUNK_BYTES, left))

        async def work() -> Answer | None:
            nonlocal session
            ended_early: PartSizeWrong | None = None
            try:
                await self._sessions.put(caller, session.upload_id, offset // CHUNK_BYTES, count, body.read)
            except PartSizeWrong as error:
                ended_early = error
            before, session = session, await self._sessions.find(caller, session.upload_id)
            if ended_early and _offset(session) == _offset(before):
                raise ended_early
            if session.stored_bytes < session.size_bytes:
                return None
            return await self._sessions.finish(caller, session.upload_id, "", expected_version)

        sender = self._senders[session.upload_id] = _Sender(body, asyncio.create_task(work()))
        try:
            answer = await sender.work
        except asyncio.CancelledError:
            if self._senders.get(session.upload_id) is sender:
                raise
            raise UploadInUse from None  # another connection continues the upload
        finally:
            if self._senders.get(session.upload_id) is sender:
                del self._senders[session.upload_id]
        await body.skip_rest()
        return session, answer


def _offset(session: Session) -> int:
    """Return the byte at which the client has to continue.

    Clients take an upload for finished if all bytes are stored. So the last chunk counts only once the file exists.
    """
    if session.answer:
        return session.size_bytes
    count = session.stored[0].count if session.stored and not session.stored[0].first else 0
    return max(0, min(count, session.chunk_count - 1)) * CHUNK_BYTES


def _response(status: int, session: Session, answer: Answer | None, **headers: str) -> Response:
    """Return a response with the state of an upload. `answer`: of the finished one."""
    state = {"Upload-Offset": str(_offset(session)), "Upload-Expires": _date(session.ends_at)}
    if answer is not None:
        state = {
            "Upload-Offset": str(session.size_bytes),
            "Cloudgrpc-File-Id": answer.file_id,
            "Cloudgrpc-Version": str(answer.version),
            "Cloudgrpc-Checksum": answer.digest,
        }
    return Response(status_code=status, headers={"Cache-Control": "no-store", **state, **headers})


def _date(moment_us: int) -> str:
    return formatdate(moment_us // 1_000_000, usegmt=True)


def _bytes(request: Request, header: str) -> int:
    text = request.headers.get(header, "")
    if not (text.isascii() and text.isdigit() and len(text) < 19):
        raise InvalidField(field=header, reason="must be a number of bytes")
    return int(text)


def _metadata(header: str) -> dict[str, str]:
    """Return what a client says about the file: names and values in Base64. Raises: InvalidField."""
    try:
        pairs = [part.strip().partition(" ") for part in header.split(",") if part.strip()]
        return {name: base64.b64decode(value, validate=True).decode() for name, _, value in pairs}
    except ValueError as error:
        raise InvalidField(field="Upload-Metadata", reason="must be names, each with a value in Base64") from error
