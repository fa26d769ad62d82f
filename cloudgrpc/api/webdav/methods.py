"""WebDAV method handlers, which translate each request into an action and its result into a response."""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, TypeVar

from starlette.responses import Response

from cloudgrpc.actions.strangers.gate import REFUSALS
from cloudgrpc.actions.webdav.path_uploads import Incoming
from cloudgrpc.api.http import conditional
from cloudgrpc.api.http.compression import Compressed
from cloudgrpc.api.http.content_headers import TEXT
from cloudgrpc.api.http.http_calls import body_of
from cloudgrpc.api.http.request_body import RequestBody
from cloudgrpc.api.http.stated_checksums import stated_checksums
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.api.webdav import app_properties, bodies, headers, properties, replies
from cloudgrpc.api.webdav.headers import INFINITY
from cloudgrpc.core.files.mime_types import type_by_name
from cloudgrpc.core.photos.media import MediaInfo
from cloudgrpc.core.photos.raw_size import raw_size
from cloudgrpc.core.webdav.conditions import etag_of
from cloudgrpc.errors import DepthInfinite, InvalidField, Missing, PropertiesTooLarge
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.webdav.app_reading import Written, id_of
from cloudgrpc.meta.webdav.checks import etags, modified_s

if TYPE_CHECKING:
    from collections.abc import Awaitable, Sequence

    from starlette.requests import Request

    from cloudgrpc.actions.photos.previews import Previews
    from cloudgrpc.actions.transfers.checksums import ContentChecksums
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.actions.webdav.path_uploads import PathUploads
    from cloudgrpc.actions.webdav.resources import Resources
    from cloudgrpc.api.http.downloads import FileDownload
    from cloudgrpc.api.http.streamed_response import Write
    from cloudgrpc.api.http.zip_downloads import ZipDownload
    from cloudgrpc.meta.transfers.uploads import Answer
    from cloudgrpc.meta.webdav.places import DavRequest
    from cloudgrpc.meta.webdav.reading import Resource

T = TypeVar("T")

# The timeout for receiving a request's XML body.
BODY_S = 30.0

ENTRIES_PER_WRITE = 100

# The interval between the newlines that stop the client from timing out while checksums are computed.
KEEP_ALIVE_S = 2.0

FOLDER_TEXT = "This is a WebDAV folder. Open this URL in a file manager or another WebDAV client.\n"
_ARCHIVE = re.compile(r"(?:application/)?(?:x-)?(zip|tar)")


def capabilities(*, has_locks: bool = True) -> Response:
    return Response(headers={"DAV": "1, 2" if has_locks else "1", "Allow": replies.ALLOW, "MS-Author-Via": "DAV"})


class Methods:
    """Handlers for the WebDAV methods. `public_url` is the [web] setting."""

    def __init__(
        self,
        resources: Resources,
        uploads: PathUploads,
        files: FileDownload,
        checksums: ContentChecksums,
        previews: Previews,
        *,
        archives: ZipDownload,
        downloads: Downloads,
        public_url: str,
    ) -> None:
        self._archives = archives
        self._downloads = downloads
        self._previews = previews
        self._resources = resources
        self._uploads = uploads
        self._files = files
        self._checksums = checksums
        self._public_url = public_url

    async def options(self, request: Request, dav: DavRequest) -> Response:
        key = dav.person.key
        # Finder mounts the drive read-only if the server doesn't advertise lock support.
        return capabilities(has_locks=not (key and key.is_read_only))

    async def get(self, request: Request, dav: DavRequest) -> Response:
        opened = await self._resources.open(dav)
        if opened is None:
            return await self._folder(request, dav)
        return await self._files.answer(request, opened, etags(opened.file, dav), modified_s(opened.file, dav))

    async def _folder(self, request: Request, dav: DavRequest) -> Response:
        """Return a folder as an archive if the client requests one, or else a short explanatory message."""
        kind = _ARCHIVE.fullmatch(request.query_params.get("accept") or request.headers.get("accept", ""))
        if kind is None:
            return conditional.from_memory(request, FOLDER_TEXT.encode(), {**replies.HEADERS, "Content-Type": TEXT})
        if kind[1] != "zip" or "files" in request.query_params or "x-nc-files" in request.headers:
            return replies.failure(
                InvalidField(field="Accept", reason="must request the whole folder as a zip file"), 406
            )
        archive = await self._archives.archive(dav.person, [await self._resources.id_at(dav)])
        return conditional.generated(request, archive)

    async def put(self, request: Request, dav: DavRequest) -> Response:
        # Reject partial uploads, because the part would replace the whole file.
        if "content-range" in request.headers:
            raise InvalidField(field="Content-Range", reason="isn't supported; upload the whole file instead")
        file = incoming(request, dav, headers.size_of(request))
        if file.size_bytes == 0 and _is_finder(request) and not dav.conditions.tokens:
            # This is Finder reserving a file name. When it really writes a file, even an empty one, it always holds a
            # lock.
            etag, is_new = await self._resources.reserve(dav, file.mime_type)
            return Response(status_code=201 if is_new else 204, headers={"ETag": etag})
        return await self.stored(dav, file, *await self._uploads.put(dav, file))

    async def stored(self, dav: DavRequest, file: Incoming, answer: Answer, is_new: bool) -> Response:
        """Return the response for a completed upload, whether the file was sent whole or in parts."""
        accepted = {} if file.attributes.modified_ns is None else {"X-OC-Mtime": "accepted"}
        etag = etag_of(answer.digest)
        if dav.has_app_prefix:
            written = await self._resources.written(dav.person, answer.file_id)
            accepted |= {"OC-ETag": etag, **_id_header(dav, written)}
            accepted |= {} if file.attributes.creation_s is None else {"X-OC-CTime": "accepted"}
        return Response(status_code=201 if is_new else 204, headers={"ETag": etag, **accepted})

    async def mkcol(self, request: Request, dav: DavRequest) -> Response:
        if await xml_of(request):
            return replies.failure(InvalidField(field="body", reason="must be empty"), 415)
        written = await self._resources.make_folder(dav, headers.attributes_of(request))
        return Response(status_code=201, headers=_id_header(dav, written) if dav.has_app_prefix else None)

    async def delete(self, request: Request, dav: DavRequest) -> Response:
        await self._resources.delete(dav, is_retry=self._uploads.has_just_failed(dav))
        return Response(status_code=204)

    async def copy(self, request: Request, dav: DavRequest) -> Response:
        is_deep = headers.depth_of(request, "0", INFINITY) == INFINITY
        to = headers.destination_of(request, self._public_url, is_deep=is_deep)
        return await self._arrived(replace(dav, names=to.names), has_replaced=await self._resources.copy(dav, to))

    async def move(self, request: Request, dav: DavRequest) -> Response:
        to = headers.destination_of(request, self._public_url)
        if dav.is_by_app and "overwrite" not in request.headers:
            # The desktop app assumes that the name is unused, so the move must not overwrite anything.
            to = replace(to, may_replace=False)
        return await self._arrived(replace(dav, names=to.names), has_replaced=await self._resources.move(dav, to))

    async def _arrived(self, dav: DavRequest, *, has_replaced: bool) -> Response:
        """Return the response for an entry that was copied or moved to this path."""
        response = Response(status_code=204 if has_replaced else 201)
        if dav.has_app_prefix:
            # Another request may have removed the entry in the meantime.
            with suppress(Missing):
                written = await self._resources.written(dav.person, await self._resources.id_at(dav))
                response.headers.update(_id_header(dav, written))
        return response

    async def propfind(self, request: Request, dav: DavRequest) -> Response:
        """Return an entry's properties and, for a folder at depth 1, the properties of its members.

        The response is streamed if it lists members or needs checksums to be computed, which can be slow.

        Raises: DepthInfinite for a folder with infinite depth.
        """
        depth = headers.depth_of(request, "0", "1", INFINITY)
        wanted = bodies.wanted_in(await xml_of(request))
        has_usage = not properties.QUOTA.isdisjoint(wanted.names)
        has_checksums = properties.CHECKSUMS in wanted.names and not dav.is_by_app
        place, resource = await self._resources.find(dav, with_usage=has_usage, with_checksums=has_checksums)
        has_members = depth != "0" and not isinstance(resource.entry, File)
        lacks_checksums = has_checksums and not resource.checksums
        if not (has_members or lacks_checksums):
            # A visitor who isn't allowed to download the image can still see its other properties.
            with suppress(*REFUSALS):
                resource = await self._measured(dav, resource, wanted)
            return replies.multistatus(await self.describe(dav, [resource], wanted))
        if has_members and depth == INFINITY:
            raise DepthInfinite

        async def write_some(write: Write, some: Sequence[Resource]) -> None:
            if has_checksums:
                await self._add_checksums(dav, some, write)
            await write((await self.describe(dav, some, wanted)).encode())

        async def write_body(write: Write) -> None:
            await write((replies.PROLOG + replies.OPENING).encode())
            await write_some(write, [resource])
            if has_members:
                has_tags = wanted.is_all or "{DAV:}getetag" in wanted.names
                async for page in self._resources.members(dav, place, resource, with_digests=has_tags):
                    for start in range(0, len(page), ENTRIES_PER_WRITE):
                        await write_some(write, page[start : start + ENTRIES_PER_WRITE])
            await write(replies.CLOSING.encode())

        return Compressed(StreamedResponse(write_body, replies.HEADERS, 207))

    async def describe(self, dav: DavRequest, resources: Sequence[Resource], wanted: bodies.Wanted) -> str:
        """Return the multistatus `response` elements for these resources."""
        if dav.has_app_prefix:
            await self._resources.add_extras(dav.person, resources, properties.extras_in(wanted))
        return "".join(properties.describe(dav, one, wanted) for one in resources)

    async def _measured(self, dav: DavRequest, resource: Resource, wanted: bodies.Wanted) -> Resource:
        """Return the resource with its dimensions if they were requested, processing a new image immediately.

        If the response to an upload is lost, Android can only recognise its own upload by the width and height.
        """
        file = resource.entry
        if not (isinstance(file, File) and dav.has_app_prefix and app_properties.DIMENSIONS in wanted.names):
            return resource
        if file.media and file.media.state == "waiting":
            with suppress(Missing):
                await self._previews.read(dav.person, id_of(resource), 0, "thumbnail")
            _, resource = await self._resources.find(dav, with_usage=False)
        if dav.is_by_android and isinstance(resource.entry, File):
            await self._size_for_android(dav, resource.entry)
        return resource

    async def _size_for_android(self, dav: DavRequest, file: File) -> None:
        """Set an image's width and height to the stored values, before it's rotated upright."""
        if file.media and file.media.is_transposed:
            file.media = replace(file.media, width=file.media.height, height=file.media.width)
            return
        if not file.name.lower().endswith(".dng"):
            return
        opened = await self._resources.open(dav)
        if opened and opened.first:
            width, height = raw_size(await self._downloads.piece(file.name, opened.first))
            taken_at = modified_s(file, dav) * 10**6
            media = file.media or MediaInfo("picture", "failed", taken_at, 0, 0, 0)
            file.media = replace(media, width=width, height=height)

    async def _add_checksums(self, dav: DavRequest, resources: Sequence[Resource], write: Write) -> None:
        """Add checksums to each file, keeping the connection alive so that the client doesn't time out."""
        files = [(one.entry.version_id, one) for one in resources if isinstance(one.entry, File)]
        if not files:
            return
        found = await _keeping_alive(self._checksums.of(dav.person.account_id, [key for key, _ in files]), write)
        for version_id, one in files:
            one.checksums = found[version_id]

    async def proppatch(self, request: Request, dav: DavRequest) -> Response:
        """Apply all the requested property changes or none of them, and return a status for each.

        If one change is rejected, the others get 424 (Failed Dependency). Dead properties are arbitrary values stored
        by clients.
        """
        changes = bodies.changes_in(await xml_of(request))
        patch = properties.patch_of(dav, changes)
        # Apply the patch even if it's empty, so that lock and permission errors are still reported.
        allowed = properties.Patch() if patch.refused else patch
        try:
            await self._resources.patch(dav, allowed.dead, allowed.modified_ns, allowed.is_favourite)
        except PropertiesTooLarge:
            patch.refused = {name: 507 for name, value in patch.dead.items() if value}
        by_status: dict[int, list[str]] = {}
        for name in changes:
            status = patch.refused.get(name, 424) if patch.refused else 200
            by_status.setdefault(status, []).append(replies.empty(name))
        return replies.multistatus(
            replies.response(dav.root, dav.names, by_status, is_folder=request.scope["path"][-1] == "/")
        )

    async def lock(self, request: Request, dav: DavRequest) -> Response:
        """Lock a path, creating the file if it doesn't exist. A LOCK without a body refreshes an existing lock."""
        body = await xml_of(request)
        seconds = headers.timeout_of(request)
        if not body:
            return replies.granted(dav.root, await self._resources.refresh(dav, seconds), 200)
        terms = bodies.lock_terms_in(body, seconds, is_deep=headers.depth_of(request, "0", INFINITY) == INFINITY)
        lock, is_new = await self._resources.lock(dav, terms, _kind(dav))
        return replies.granted(dav.root, lock, 201 if is_new else 200)

    async def unlock(self, request: Request, dav: DavRequest) -> Response:
        token = request.headers.get("lock-token", "").strip("<>")
        if not token:
            raise InvalidField(field="Lock-Token", reason="is required")
        await self._resources.unlock(dav, token)
        return Response(status_code=204)


def incoming(request: Request, dav: DavRequest, size_bytes: int | None) -> Incoming:
    """Describe the file that this request uploads, either whole or by joining its parts."""
    read = RequestBody(request).read_unbroken
    return Incoming(size_bytes, _kind(dav), headers.attributes_of(request), read, stated_checksums(request))


def _id_header(dav: DavRequest, written: Written) -> dict[str, str]:
    return {"OC-FileId": app_properties.id_of(written.number, dav.names, is_own=written.is_own)}


async def _keeping_alive(work: Awaitable[T], write: Write) -> T:
    """Await `work` and return its result, sending newlines in the meantime to keep the connection alive."""
    task = asyncio.ensure_future(work)
    try:
        while not (await asyncio.wait({task}, timeout=KEEP_ALIVE_S))[0]:
            await write(b"\n")
        return task.result()
    finally:
        task.cancel()


async def xml_of(request: Request) -> bytes:
    return await body_of(request, bodies.MAX_BYTES, BODY_S)


def _is_finder(request: Request) -> bool:
    return request.headers.get("user-agent", "").startswith("WebDAVFS/")


def _kind(dav: DavRequest) -> str:
    """Guess the MIME type from the file name, because file managers omit it or send the wrong one."""
    return type_by_name(dav.names[-1] if dav.names else "")
