"""Receive visitors' files in pieces over tus, as in the web app, because proxies reject large or slow requests.

    POST ?from=SENDER                 start an upload, or find this browser's unfinished upload of the same file
    HEAD, PATCH, DELETE ?upload=ID    as in `tus`

Pieces can have any length. Visitors' open uploads and tails (incomplete chunks) don't count against the owner's limits.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import guess_type
from cloudgrpc.errors import InvalidField, LinkFull, QuotaExceeded, TooManyItems, UploadEnded, UploadUnknown
from cloudgrpc.gateway.actions.links.visits import VisitorFile
from cloudgrpc.gateway.api.grpc.services.upload import parse_upload_id
from cloudgrpc.gateway.api.http import tus
from cloudgrpc.gateway.api.http.links.pages import build_link_url

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.gateway.actions.links.visits import LinkVisit, LinkVisits
    from cloudgrpc.gateway.actions.transfers.ordered_uploads import OrderedUploads

# The smallest piece that the web app sends. A file that fits in one doesn't need to be resumable.
MIN_PIECE_BYTES = 64 << 10


class VisitorTusReceiver:
    def __init__(self, visits: LinkVisits, uploads: OrderedUploads) -> None:
        self._visits = visits
        self._uploads = uploads
        self._steps = tus.TusUploads(uploads).steps()

    def get_rpc_name(self, request: Request) -> str:
        """Return the RPC equivalent to a tus request, or "" for any other request."""
        is_tus = "tus-resumable" in request.headers or request.method in {"PATCH", "DELETE"}
        if is_tus and request.method == "POST":
            return tus.BEGIN_RPC
        if is_tus and request.method in self._steps:
            rpc, _ = self._steps[request.method]
            return rpc
        return ""

    async def answer(self, request: Request, visit: LinkVisit) -> Response:
        """Handle a tus request. Raises: LinkEnded, LinkFull, InvalidField, and the same as `TusUploads`."""
        try:
            if request.method == "POST":
                return await self._begin(request, visit)
            return await self._continue(request, visit)
        except (QuotaExceeded, TooManyItems) as error:
            raise LinkFull from error

    async def _begin(self, request: Request, visit: LinkVisit) -> Response:
        await self._visits.check_may_upload(visit)
        size_bytes = tus.parse_size_header(request, "Upload-Length")
        if size_bytes <= MIN_PIECE_BYTES:
            raise InvalidField(
                field="Upload-Length", reason=f"must be greater than {MIN_PIECE_BYTES}; use PUT for smaller files"
            )
        metadata = tus.parse_metadata(request.headers.get("upload-metadata", ""))
        name = metadata.get("filename", "")
        sender = request.query_params.get("from", "")
        file = VisitorFile(sender, name, size_bytes, guess_type(name), request_id=metadata.get("fingerprint", ""))
        upload = await self._visits.build_upload_request(visit, file, stated=None)
        # `request_id` is the browser's fingerprint of the file, signed so that it can't match anyone else's upload.
        # Pass it as a fingerprint instead of a request ID, so that it only matches an unfinished upload.
        fingerprint = upload.request_id
        session = await self._uploads.sessions.begin(replace(upload, request_id=""), fingerprint, is_resumed=True)
        progress = await self._uploads.find(upload.principal, session.upload_id)
        location = f"{build_link_url(request, visit.names)}?upload={session.upload_id}"
        return tus.build_progress_response(201, progress, Location=location)

    async def _continue(self, request: Request, visit: LinkVisit) -> Response:
        visitor = await self._visits.get_uploader(visit)
        upload_id = parse_upload_id(request.query_params.get("upload", ""))
        if "expected_version" in request.query_params:
            raise InvalidField(field="expected_version", reason="isn't available to visitors")
        _, step = self._steps[request.method]
        try:
            return await step(request, visitor, upload_id)
        except UploadEnded as error:
            # This error's status makes the browser restart the upload.
            raise UploadUnknown(upload_id=upload_id) from error
