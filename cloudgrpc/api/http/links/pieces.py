"""Receive visitors' large files in pieces over tus, as in the web app, because some tunnels reject large requests.

    POST ?from=SENDER                 start an upload, or find this browser's unfinished upload of the same file
    HEAD, PATCH, DELETE ?upload=ID    as in `tus`

An account can only have a limited number of open uploads and tails (incomplete chunks). To stop visitors from using
these up, they can only send large files this way, and only in whole chunks.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.links.visits import DroppedFile
from cloudgrpc.api.grpc.services.upload import valid_upload_id
from cloudgrpc.api.http import tus
from cloudgrpc.api.http.links.pages import address_of
from cloudgrpc.core.files.mime_types import type_by_name
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import InvalidField, LinkFull, QuotaExceeded, TooManyItems, UploadEnded, UploadUnknown

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.actions.links.visits import Visit, Visits
    from cloudgrpc.actions.transfers.ordered_uploads import OrderedUploads
    from cloudgrpc.meta.links.visits import Guest


class PieceReceiver:
    def __init__(self, visits: Visits, uploads: OrderedUploads) -> None:
        self._visits = visits
        self._uploads = uploads
        self._steps = tus.TusUploads(uploads).steps()

    def rpc_of(self, request: Request) -> str:
        """Return the RPC equivalent to a tus request, or "" for any other request."""
        is_tus = "tus-resumable" in request.headers or request.method in {"PATCH", "DELETE"}
        if is_tus and request.method == "POST":
            return tus.BEGIN_RPC
        if is_tus and request.method in self._steps:
            rpc, _ = self._steps[request.method]
            return rpc
        return ""

    async def answer(self, request: Request, visit: Visit) -> Response:
        """Handle a tus request. Raises: LinkEnded, LinkFull, InvalidField, and the same as `TusUploads`."""
        try:
            if request.method == "POST":
                return await self._begin(request, visit)
            return await self._continue(request, visit)
        except (QuotaExceeded, TooManyItems) as error:
            raise LinkFull from error

    async def _begin(self, request: Request, visit: Visit) -> Response:
        await self._visits.check_may_upload(visit)
        size_bytes = tus.bytes_in(request, "Upload-Length")
        if size_bytes <= CHUNK_BYTES:
            raise InvalidField(
                field="Upload-Length", reason=f"must be greater than {CHUNK_BYTES}; use PUT for smaller files"
            )
        about = tus.metadata_in(request.headers.get("upload-metadata", ""))
        name = about.get("filename", "")
        sender = request.query_params.get("from", "")
        file = DroppedFile(sender, name, size_bytes, type_by_name(name), request_id=about.get("fingerprint", ""))
        upload = await self._visits.upload_request(visit, file, stated=None)
        # The ID is signed for this visitor. Used as a fingerprint, it only matches an unfinished upload.
        fingerprint = upload.request_id
        session = await self._uploads.sessions.begin(replace(upload, request_id=""), fingerprint, is_resumed=True)
        progress = await self._uploads.find(upload.person, session.upload_id)
        location = f"{address_of(request, visit.names)}?upload={session.upload_id}"
        return tus.response_with(201, progress, Location=location)

    async def _continue(self, request: Request, visit: Visit) -> Response:
        guest = await self._visits.sender(visit)
        upload_id = valid_upload_id(request.query_params.get("upload", ""))
        if "expected_version" in request.query_params:
            raise InvalidField(field="expected_version", reason="isn't available to visitors")
        _, step = self._steps[request.method]
        try:
            if request.method == "PATCH":
                await self._check_whole_chunks(request, guest, upload_id)
            return await step(request, guest, upload_id)
        except UploadEnded as error:
            # This error's status makes the browser restart the upload.
            raise UploadUnknown(upload_id=upload_id) from error

    async def _check_whole_chunks(self, request: Request, guest: Guest, upload_id: str) -> None:
        end = tus.bytes_in(request, "Upload-Offset") + tus.bytes_in(request, "Content-Length")
        session = await self._uploads.sessions.find(guest, upload_id)
        if end % CHUNK_BYTES and end != session.size_bytes:
            raise InvalidField(
                field="Content-Length",
                reason=f"must be a multiple of {CHUNK_BYTES}, except for the last part of the file",
            )
