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

from cloudgrpc.api.http.request_body import RequestBody
from cloudgrpc.api.webdav import headers, replies
from cloudgrpc.api.webdav.methods import incoming
from cloudgrpc.api.webdav.mounts import Mount
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.errors import InvalidField, QuotaExceeded

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.webdav.part_uploads import PartUploads
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.api.webdav.methods import Methods
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.webdav.places import DavRequest

ROOT = "/remote.php/dav/uploads"
_UPLOAD_NAME = re.compile(r"[\w.-]{1,100}", re.ASCII)

# A part's name is either a number or a range from its first byte to its last.
_PART_NAME = re.compile(r"([0-9]{1,18})(?:-[0-9]{1,18})?")

_OLD_PART = re.compile(r"(?P<name>.+)-chunking-(?P<upload>\w+-(?P<count>[0-9]{1,9}))-(?P<index>[0-9]{1,9})")
_MOUNT = Mount(ROOT)


class Chunking:
    """Handlers for uploads sent in parts. `public_url` is the [web] setting."""

    def __init__(self, uploads: PartUploads, methods: Methods, public_url: str) -> None:
        self._uploads = uploads
        self._parts = uploads.parts
        self._methods = methods
        self._public_url = public_url

    def routes(self, keys: KeyCalls) -> list[Route]:
        folder = f"{ROOT}/{{user}}/{{upload}}"
        return [
            keys.route("MKCOL", folder, self._begin, "UploadService/BeginUpload"),
            keys.route("PROPFIND", folder, self._list, "UploadService/GetUpload"),
            keys.route("DELETE", folder, self._cancel, "UploadService/CancelUpload"),
            keys.route("MOVE", f"{folder}/.file", self._finish, "UploadService/FinishUpload"),
            keys.route("PUT", f"{folder}/{{part}}", self._put, "UploadService/PutChunks"),
        ]

    async def put(self, request: Request, dav: DavRequest) -> Response:
        """Handle a PUT to a file path.

        In the older chunking protocol, the request may contain a single part, and the last part finishes the upload.
        """
        if "oc-chunked" not in request.headers:
            return await self._methods.put(request, dav)
        found = _OLD_PART.fullmatch("".join(dav.names[-1:]))
        if found is None or int(found["index"]) >= int(found["count"]):
            raise InvalidField(field="path", reason="must end with -chunking-ID-COUNT-INDEX")
        dav = replace(dav, names=(*dav.names[:-1], check_name(found["name"], "path")))
        number = int(found["index"]) + 1
        # Include the path in the upload name, because the app's upload IDs are timestamps and aren't unique.
        name = sha256(repr((dav.names, found["upload"])).encode()).hexdigest()
        await self._uploads.begin(name, dav, _total(request))
        response = await self._store(request, dav.person, name, number, found["index"])
        is_last = response.status_code == HTTPStatus.CREATED and number == int(found["count"])
        return await self._join(request, dav, name) if is_last else response

    async def _begin(self, request: Request, caller: Caller) -> Response:
        """Start an upload. This succeeds even if it's already open, because Android does it on every attempt."""
        names = headers.destination_of(request, self._public_url).names if "destination" in request.headers else ()
        await self._uploads.begin(_name(request), headers.dav_request(request, caller, names, _MOUNT), _total(request))
        return Response(status_code=201)

    async def _list(self, request: Request, caller: Caller) -> Response:
        """List the parts of an open upload with their sizes, so that an app can resume it."""
        name = _name(request)
        upload = await self._parts.find_open(caller, name)
        folder = (caller.account_id, name)
        found = [replies.response(ROOT, folder, {200: [_FOLDER]}, is_folder=True)]
        for part in upload.parts if request.headers.get("depth") != "0" else ():
            xml = f"<d:resourcetype/><d:getcontentlength>{part.size_bytes}</d:getcontentlength>"
            found.append(replies.response(ROOT, (*folder, part.name), {200: [xml]}, is_folder=False))
        return replies.multistatus("".join(found))

    async def _put(self, request: Request, caller: Caller) -> Response:
        name = _PART_NAME.fullmatch(request.path_params["part"])
        if name is None:
            raise InvalidField(field="path", reason="must end with a part number")
        return await self._store(request, caller, _name(request), int(name[1]), name[0])

    async def _store(self, request: Request, caller: Caller, name: str, number: int, part_name: str) -> Response:
        """Store the body as one part of the upload `name`.

        `number` determines the order of the parts, and `part_name` is the name shown in listings.
        """
        if (size_bytes := headers.size_of(request)) is None:
            return replies.failure(InvalidField(field="Content-Length", reason="is required"), 411)
        upload = await self._parts.find_open(caller, name)
        read = RequestBody(request).read_unbroken
        try:
            await self._parts.put(caller, upload, number, part_name, size_bytes, read=read)
        except QuotaExceeded:
            # Discard the stored parts to free their quota, which would otherwise block photos that do fit. Only do this
            # for Android, the only app known to check which parts exist on every attempt.
            if headers.is_android(request) and not upload.announced_bytes:
                await self._parts.set_aside(upload, size_bytes)
            raise
        return Response(status_code=201)

    async def _finish(self, request: Request, caller: Caller) -> Response:
        to = headers.destination_of(request, self._public_url)
        if not to.names:
            raise InvalidField(field="Destination", reason="must point to a file")
        dav = headers.dav_request(request, caller, to.names, _MOUNT)
        if not to.may_replace:
            dav = replace(dav, conditions=replace(dav.conditions, http=replace(dav.conditions.http, none_match="*")))
        return await self._join(request, dav, _name(request))

    async def _join(self, request: Request, dav: DavRequest, name: str) -> Response:
        file = incoming(request, dav, _total(request))
        return await self._methods.stored(dav, file, *await self._uploads.finish(name, dav, file))

    async def _cancel(self, request: Request, caller: Caller) -> Response:
        await self._parts.cancel(await self._parts.find_open(caller, _name(request)))
        return Response(status_code=204)


_FOLDER = "<d:resourcetype><d:collection/></d:resourcetype>"


def _name(request: Request) -> str:
    name: str = request.path_params["upload"]
    if not _UPLOAD_NAME.fullmatch(name):
        raise InvalidField(
            field="path", reason="must contain an upload name of up to 100 letters, digits, dots and dashes"
        )
    return name


def _total(request: Request) -> int | None:
    return headers.size_in(request.headers.get("oc-total-length"))
