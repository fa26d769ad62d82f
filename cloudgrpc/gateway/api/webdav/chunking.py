"""Receive large files from the sync apps in parts, under /remote.php/dav/uploads/USER.

The app creates a folder there, uploads numbered parts into it, and then moves the special name `.file` to the
destination path.
"""

from __future__ import annotations

import re
from dataclasses import replace
from hashlib import sha256
from http import HTTPStatus
from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.core.files.paths import check_name
from cloudgrpc.core.transfers.checksums import Checksums
from cloudgrpc.errors import InvalidField, QuotaExceeded
from cloudgrpc.gateway.api.http.request_body import RequestBody
from cloudgrpc.gateway.api.webdav import headers, replies
from cloudgrpc.gateway.api.webdav.methods import build_incoming_file
from cloudgrpc.gateway.api.webdav.mounts import DavMount

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.webdav.part_uploads import PartUploads
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.api.webdav.methods import DavMethods
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest

ROOT = "/remote.php/dav/uploads"
_UPLOAD_NAME = re.compile(r"[\w.-]{1,100}", re.ASCII)

# A part's name is either a number or a range from its first byte to its last.
_PART_NAME = re.compile(r"([0-9]{1,18})(?:-[0-9]{1,18})?")

_LEGACY_PART_NAME = re.compile(r"(?P<name>.+)-chunking-(?P<upload>\w+-(?P<count>[0-9]{1,9}))-(?P<index>[0-9]{1,9})")
_MOUNT = DavMount(ROOT)


class ChunkedUploadRoutes:
    """Handlers for uploads sent in parts. `public_url` is the [web] setting."""

    def __init__(self, uploads: PartUploads, methods: DavMethods, public_url: str) -> None:
        self._uploads = uploads
        self._multipart_uploads = uploads.multipart_uploads
        self._methods = methods
        self._public_url = public_url

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        folder = f"{ROOT}/{{user}}/{{upload}}"
        return [
            runner.build_route("MKCOL", folder, self._begin, "UploadService/BeginUpload"),
            runner.build_route("PROPFIND", folder, self._list, "UploadService/GetUpload"),
            runner.build_route("DELETE", folder, self._cancel, "UploadService/CancelUpload"),
            runner.build_route("MOVE", f"{folder}/.file", self._finish, "UploadService/FinishUpload"),
            runner.build_route("PUT", f"{folder}/{{part}}", self._put, "UploadService/PutChunks"),
        ]

    async def put(self, request: Request, dav: DavRequest) -> Response:
        """Handle a PUT to a file path.

        In the older chunking protocol, the request may contain a single part, and the last part finishes the upload.
        """
        if "oc-chunked" not in request.headers:
            return await self._methods.put(request, dav)
        match = _LEGACY_PART_NAME.fullmatch("".join(dav.names[-1:]))
        if match is None or int(match["index"]) >= int(match["count"]):
            raise InvalidField(field="path", reason="must end with -chunking-ID-COUNT-INDEX")
        dav = replace(dav, names=(*dav.names[:-1], check_name(match["name"], "path")))
        number = int(match["index"]) + 1
        # Include the path in the upload name, because the app's upload IDs are timestamps and aren't unique.
        name = sha256(repr((dav.names, match["upload"])).encode()).hexdigest()
        await self._uploads.begin(name, dav, _get_total_size(request))
        response = await self._store(request, dav.caller, name, number, match["index"])
        is_last = response.status_code == HTTPStatus.CREATED and number == int(match["count"])
        return await self._join(request, dav, name) if is_last else response

    async def _begin(self, request: Request, caller: Caller) -> Response:
        """Start an upload. This succeeds even if it's already open, because Android does it on every attempt."""
        names = headers.parse_destination(request, self._public_url).names if "destination" in request.headers else ()
        await self._uploads.begin(
            _get_upload_name(request),
            headers.build_dav_request(request, caller, names, _MOUNT),
            _get_total_size(request),
        )
        return Response(status_code=201)

    async def _list(self, request: Request, caller: Caller) -> Response:
        """List the parts of an open upload with their sizes, so that an app can resume it."""
        name = _get_upload_name(request)
        upload = await self._multipart_uploads.find_open(caller, name, with_parts=True)
        folder = (caller.account_id, name)
        responses = [replies.format_response_element(ROOT, folder, {200: [_FOLDER_TYPE_XML]}, is_folder=True)]
        for part in upload.parts if request.headers.get("depth") != "0" else ():
            xml = f"<d:resourcetype/><d:getcontentlength>{part.size_bytes}</d:getcontentlength>"
            responses.append(replies.format_response_element(ROOT, (*folder, part.name), {200: [xml]}, is_folder=False))
        return replies.build_multistatus("".join(responses))

    async def _put(self, request: Request, caller: Caller) -> Response:
        match = _PART_NAME.fullmatch(request.path_params["part"])
        if match is None:
            raise InvalidField(field="path", reason="must end with a part number")
        return await self._store(request, caller, _get_upload_name(request), int(match[1]), match[0])

    async def _store(self, request: Request, caller: Caller, name: str, number: int, part_name: str) -> Response:
        """Store the body as one part of the upload `name`.

        `number` determines the order of the parts, and `part_name` is the name shown in listings.
        """
        if (size_bytes := headers.get_upload_size(request)) is None:
            return replies.build_error_response(InvalidField(field="Content-Length", reason="is required"), 411)
        upload = await self._multipart_uploads.find_open(caller, name)
        read = RequestBody(request).read_strict
        checksums = Checksums(defer_md5=headers.is_sync_app(request))
        try:
            await self._multipart_uploads.put(
                caller, upload, number, part_name, size_bytes, read=read, checksums=checksums
            )
        except QuotaExceeded:
            # Discard the stored parts, or the quota they use would block smaller photos that do fit. Only do this for
            # Android: it's the only app known to check which parts exist on every attempt, so it will notice that
            # they're gone.
            if headers.is_android(request) and not upload.announced_bytes:
                await self._multipart_uploads.reset_over_quota(upload, size_bytes)
            raise
        return Response(status_code=201)

    async def _finish(self, request: Request, caller: Caller) -> Response:
        destination = headers.parse_destination(request, self._public_url)
        if not destination.names:
            raise InvalidField(field="Destination", reason="must point to a file")
        dav = headers.build_dav_request(request, caller, destination.names, _MOUNT)
        if not destination.may_replace:
            dav = replace(dav, conditions=replace(dav.conditions, http=replace(dav.conditions.http, none_match="*")))
        return await self._join(request, dav, _get_upload_name(request))

    async def _join(self, request: Request, dav: DavRequest, name: str) -> Response:
        file = build_incoming_file(request, dav, _get_total_size(request))
        return await self._methods.build_upload_response(dav, file, *await self._uploads.finish(name, dav, file))

    async def _cancel(self, request: Request, caller: Caller) -> Response:
        await self._multipart_uploads.cancel(await self._multipart_uploads.find_open(caller, _get_upload_name(request)))
        return Response(status_code=204)


_FOLDER_TYPE_XML = "<d:resourcetype><d:collection/></d:resourcetype>"


def _get_upload_name(request: Request) -> str:
    name: str = request.path_params["upload"]
    if not _UPLOAD_NAME.fullmatch(name):
        raise InvalidField(
            field="path", reason="must contain an upload name of up to 100 letters, digits, dots and dashes"
        )
    return name


def _get_total_size(request: Request) -> int | None:
    return headers.parse_size(request.headers.get("oc-total-length"))
