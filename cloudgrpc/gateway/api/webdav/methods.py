"""WebDAV method handlers, which translate each request into an action and its result into a response."""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.core.files.mime_types import guess_type
from cloudgrpc.core.photos.media import MediaInfo
from cloudgrpc.core.photos.raw_size import read_dimensions
from cloudgrpc.core.transfers.checksums import make_placeholder_checksums
from cloudgrpc.core.webdav.conditions import make_etag
from cloudgrpc.errors import DepthInfinite, InvalidField, Missing, PropertiesTooLarge
from cloudgrpc.gateway.actions.transfers.path_writer import IncomingFile
from cloudgrpc.gateway.actions.visitors.access_check import ACCESS_ERRORS
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.http.checksum_headers import parse_declared_checksums
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.content_headers import TEXT
from cloudgrpc.gateway.api.http.http_calls import read_body
from cloudgrpc.gateway.api.http.request_body import RequestBody
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse, await_with_keep_alive
from cloudgrpc.gateway.api.webdav import app_properties, bodies, headers, properties, replies
from cloudgrpc.gateway.api.webdav.headers import INFINITY
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.transfers.path_writes import FileDetails
from cloudgrpc.gateway.meta.webdav.app_queries import WrittenEntry, get_entry_id
from cloudgrpc.gateway.meta.webdav.checks import get_etags, get_modified_s

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request

    from cloudgrpc.gateway.actions.backups.listing_guard import ListingGuard
    from cloudgrpc.gateway.actions.photos.previews import PreviewProvider
    from cloudgrpc.gateway.actions.transfers.checksums import ContentChecksums
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads
    from cloudgrpc.gateway.actions.webdav.path_uploads import PathUploads
    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.api.http.zip_downloads import ZipDownloadRoute
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

# The timeout for receiving a request's XML body.
BODY_TIMEOUT_S = 30.0

ENTRIES_PER_WRITE = 100

# A listing lets other requests run after describing this many entries, which takes about 1 ms. Writing doesn't, unless
# the client has fallen behind. One save needs dozens of turns of the event loop, so each must be short.
ENTRIES_PER_TURN = 10

FOLDER_TEXT = "This is a WebDAV folder. Open this URL in a file manager or another WebDAV client.\n"
_ARCHIVE = re.compile(r"(?:application/)?(?:x-)?(zip|tar)")


def build_options_response(*, has_locks: bool = True) -> Response:
    return Response(headers={"DAV": "1, 2" if has_locks else "1", "Allow": replies.ALLOW, "MS-Author-Via": "DAV"})


class DavMethods:
    """Handlers for the WebDAV methods. `public_url` is the [web] setting."""

    def __init__(
        self,
        resources: DavResources,
        uploads: PathUploads,
        files: FileDownloadRoute,
        checksums: ContentChecksums,
        previews: PreviewProvider,
        *,
        zip_route: ZipDownloadRoute,
        downloads: Downloads,
        listing_guard: ListingGuard,
        failed_uploads: FailedUploads,
        public_url: str,
    ) -> None:
        self._listing_guard = listing_guard
        self._failed_uploads = failed_uploads
        self._zip_route = zip_route
        self._downloads = downloads
        self._previews = previews
        self._resources = resources
        self._uploads = uploads
        self._files = files
        self._checksums = checksums
        self._public_url = public_url

    async def options(self, request: Request, dav: DavRequest) -> Response:
        key = dav.caller.key
        # Finder mounts the drive read-only if the server doesn't advertise lock support.
        return build_options_response(has_locks=not (key and key.is_read_only))

    async def get(self, request: Request, dav: DavRequest) -> Response:
        opened = await self._resources.open(dav)
        if opened is None:
            return await self._get_folder(request, dav)
        return await self._files.answer(request, opened, get_etags(opened.file, dav), get_modified_s(opened.file, dav))

    async def _get_folder(self, request: Request, dav: DavRequest) -> Response:
        """Return a folder as an archive if the client requests one, or else a short explanatory message."""
        archive_match = _ARCHIVE.fullmatch(request.query_params.get("accept") or request.headers.get("accept", ""))
        if archive_match is None:
            return conditional.from_memory(request, FOLDER_TEXT.encode(), {**replies.HEADERS, "Content-Type": TEXT})
        if archive_match[1] != "zip" or "files" in request.query_params or "x-nc-files" in request.headers:
            return replies.build_error_response(
                InvalidField(field="Accept", reason="must request the whole folder as a zip file"), 406
            )
        archive = await self._zip_route.archive(dav.caller, [await self._resources.find_id_by_path(dav)])
        return conditional.check_generated_response(request, archive)

    async def put(self, request: Request, dav: DavRequest) -> Response:
        # Reject partial uploads, because the part would replace the whole file.
        if "content-range" in request.headers:
            raise InvalidField(field="Content-Range", reason="isn't supported; upload the whole file instead")
        file = build_incoming_file(request, dav, headers.get_upload_size(request))
        if file.size_bytes == 0 and _is_finder(request) and not dav.conditions.tokens:
            # This is Finder reserving a file name. When it really writes a file, even an empty one, it always holds a
            # lock.
            etag, is_new = await self._resources.reserve(dav, file.details.mime_type)
            return Response(status_code=201 if is_new else 204, headers={"ETag": etag})
        return await self.build_upload_response(dav, file, *await self._uploads.put(dav, file))

    async def build_upload_response(
        self, dav: DavRequest, file: IncomingFile, result: UploadResult, is_new: bool
    ) -> Response:
        """Return the response for a completed upload, whether the file was sent whole or in parts."""
        accepted = {} if file.details.attributes.modified_ns is None else {"X-OC-Mtime": "accepted"}
        if result.dropped_versions:
            accepted["X-Dropped-Versions"] = str(result.dropped_versions)
        etag = make_etag(result.digest)
        if dav.has_app_prefix:
            written = await self._resources.describe_written(dav.caller, result.file_id)
            accepted |= {"OC-ETag": etag, **_build_id_header(dav, written)}
            accepted |= {} if file.details.attributes.creation_s is None else {"X-OC-CTime": "accepted"}
        return Response(status_code=201 if is_new else 204, headers={"ETag": etag, **accepted})

    async def mkcol(self, request: Request, dav: DavRequest) -> Response:
        if await read_xml_body(request):
            return replies.build_error_response(InvalidField(field="body", reason="must be empty"), 415)
        written = await self._resources.make_folder(dav, headers.parse_attributes(request))
        return Response(status_code=201, headers=_build_id_header(dav, written) if dav.has_app_prefix else None)

    async def delete(self, request: Request, dav: DavRequest) -> Response:
        is_retry = self._failed_uploads.has_just_failed(headers.get_access_key(request), dav.names)
        await self._resources.delete(dav, is_retry=is_retry)
        return Response(status_code=204)

    async def copy(self, request: Request, dav: DavRequest) -> Response:
        is_deep = headers.parse_depth(request, "0", INFINITY) == INFINITY
        destination = headers.parse_destination(request, self._public_url, is_deep=is_deep)
        return await self._copy_move_response(
            replace(dav, names=destination.names), has_replaced=await self._resources.copy(dav, destination)
        )

    async def move(self, request: Request, dav: DavRequest) -> Response:
        destination = headers.parse_destination(request, self._public_url)
        if dav.is_by_app and "overwrite" not in request.headers:
            # The desktop app assumes that the name is unused, so the move must not overwrite anything.
            destination = replace(destination, may_replace=False)
        return await self._copy_move_response(
            replace(dav, names=destination.names), has_replaced=await self._resources.move(dav, destination)
        )

    async def _copy_move_response(self, dav: DavRequest, *, has_replaced: bool) -> Response:
        """Return the response for an entry that was copied or moved to this path."""
        response = Response(status_code=204 if has_replaced else 201)
        if dav.has_app_prefix:
            # Another request may have removed the entry in the meantime.
            with suppress(Missing):
                written = await self._resources.describe_written(dav.caller, await self._resources.find_id_by_path(dav))
                response.headers.update(_build_id_header(dav, written))
        return response

    async def _check_listing(self, request: Request, dav: DavRequest) -> None:
        """Check that a sync app may list this path. Raises: DatabaseUnchecked.

        Requests that are part of an upload are always allowed: the apps look up the file that they've sent, and Android
        lists the folder that it has just created.
        """
        if self._listing_guard.is_open:
            return
        with suppress(Missing):
            _, resource = await self._resources.find(dav, with_usage=False)
            is_new = resource.entry is not None and resource.entry.created_at > self._listing_guard.started_at
            if isinstance(resource.entry, File) or (is_new and headers.is_android(request)):
                return
        await self._listing_guard.check()

    async def propfind(self, request: Request, dav: DavRequest) -> Response:
        """Return an entry's properties and, for a folder at depth 1, the properties of its members.

        The response is streamed if it lists members or needs checksums to be computed, which can be slow.

        Raises: DepthInfinite for a folder with infinite depth; DatabaseUnchecked.
        """
        depth = headers.parse_depth(request, "0", "1", INFINITY)
        requested = bodies.parse_propfind(await read_xml_body(request))
        if dav.is_by_app and depth != "0":
            await self._check_listing(request, dav)
        has_usage = not properties.QUOTA.isdisjoint(requested.names)
        has_checksums = properties.CHECKSUMS in requested.names and not dav.is_by_app
        resolved, resource = await self._resources.find(dav, with_usage=has_usage, with_checksums=has_checksums)
        has_members = depth != "0" and not isinstance(resource.entry, File)
        is_damaged = isinstance(resource.entry, File) and resource.entry.is_damaged
        lacks_checksums = has_checksums and (is_damaged or not resource.checksums)
        if not (has_members or lacks_checksums):
            # A visitor who isn't allowed to download the image can still see its other properties.
            with suppress(*ACCESS_ERRORS):
                resource = await self._add_dimensions(dav, resource, requested)
            return replies.build_multistatus(await self.describe(dav, [resource], requested))
        if has_members and depth == INFINITY:
            raise DepthInfinite

        async def write_some(write: BodyWriter, batch: Sequence[DavResource]) -> None:
            if has_checksums:
                await self._add_checksums(dav, batch, write, downloads_safely=_downloads_safely(request, requested))
            await write((await self.describe(dav, batch, requested)).encode())

        async def write_body(write: BodyWriter) -> None:
            await write((replies.PROLOG + replies.MULTISTATUS_START).encode())
            await write_some(write, [resource])
            if has_members:
                has_etags = requested.is_all or "{DAV:}getetag" in requested.names
                async for page in self._resources.list_members(dav, resolved, resource, with_digests=has_etags):
                    for start in range(0, len(page), ENTRIES_PER_WRITE):
                        await write_some(write, page[start : start + ENTRIES_PER_WRITE])
            await write(replies.MULTISTATUS_END.encode())

        return CompressedResponse(StreamedResponse(write_body, replies.HEADERS, 207))

    async def describe(
        self, dav: DavRequest, resources: Sequence[DavResource], requested: bodies.RequestedProperties
    ) -> str:
        """Return the multistatus `response` elements for these resources."""
        if dav.has_app_prefix:
            await self._resources.add_extras(dav.caller, resources, properties.get_requested_extras(requested))
        elements = []
        for resource in resources:
            elements.append(properties.describe(dav, resource, requested))
            if len(elements) % ENTRIES_PER_TURN == 0:
                await asyncio.sleep(0)
        return "".join(elements)

    async def _add_dimensions(
        self, dav: DavRequest, resource: DavResource, requested: bodies.RequestedProperties
    ) -> DavResource:
        """Return the resource with its dimensions if they were requested, processing a new image immediately.

        If the response to an upload is lost, Android can only recognise its own upload by the width and height.
        """
        file = resource.entry
        if not (isinstance(file, File) and dav.has_app_prefix and app_properties.DIMENSIONS in requested.names):
            return resource
        if file.media and file.media.state == "waiting":
            with suppress(Missing):
                await self._previews.read(dav.caller, get_entry_id(resource), 0, "thumbnail")
            _, resource = await self._resources.find(dav, with_usage=False)
        if dav.is_by_android and isinstance(resource.entry, File):
            await self._set_android_dimensions(dav, resource.entry)
        return resource

    async def _set_android_dimensions(self, dav: DavRequest, file: File) -> None:
        """Report an image's width and height to Android as they are in the file, without rotating it upright."""
        if file.media and file.media.is_transposed:
            file.media = replace(file.media, width=file.media.height, height=file.media.width)
            return
        if not file.name.lower().endswith(".dng"):
            return
        opened = await self._resources.open(dav)
        if opened and opened.first:
            width, height = read_dimensions(await self._downloads.read_chunk(file.name, opened.first))
            taken_at = get_modified_s(file, dav) * 10**6
            media = file.media or MediaInfo("picture", "failed", taken_at, 0, 0, 0)
            file.media = replace(media, width=width, height=height)

    async def _add_checksums(
        self, dav: DavRequest, resources: Sequence[DavResource], write: BodyWriter, *, downloads_safely: bool
    ) -> None:
        """Add checksums to each file, keeping the connection alive so that the client doesn't time out.

        A lost file gets checksums that match nothing, so that a backup sends it again. They also make a mirror try to
        download it, so they're only for clients whose own copy, which may be the last one, survives that.
        """
        files = [(resource.entry, resource) for resource in resources if isinstance(resource.entry, File)]
        if not files:
            return
        checksums = await await_with_keep_alive(
            self._checksums.get_or_compute(dav.caller.account_id, [file.version_id for file, _ in files]), write
        )
        for file, resource in files:
            resource.checksums = checksums[file.version_id]
            is_lost = file.is_damaged or not resource.checksums
            if is_lost and downloads_safely:
                resource.checksums = make_placeholder_checksums(file.version_id)

    async def proppatch(self, request: Request, dav: DavRequest) -> Response:
        """Apply all the requested property changes or none of them, and return a status for each.

        If one change is rejected, the others get 424 (Failed Dependency). Dead properties are arbitrary values stored
        by clients.
        """
        changes = bodies.parse_proppatch(await read_xml_body(request))
        patch = properties.build_patch(dav, changes)
        # If any change was refused, apply an empty patch instead. That changes nothing, but still raises lock and
        # permission errors.
        allowed = properties.PropertyPatch() if patch.refused else patch
        try:
            await self._resources.patch(dav, allowed.dead, allowed.modified_ns, allowed.is_favourite)
        except PropertiesTooLarge:
            patch.refused = {name: 507 for name, value in patch.dead.items() if value}
        by_status: dict[int, list[str]] = {}
        for name in changes:
            status = patch.refused.get(name, 424) if patch.refused else 200
            by_status.setdefault(status, []).append(replies.empty_element(name))
        return replies.build_multistatus(
            replies.format_response_element(dav.root, dav.names, by_status, is_folder=request.scope["path"][-1] == "/")
        )

    async def lock(self, request: Request, dav: DavRequest) -> Response:
        """Lock a path, creating the file if it doesn't exist. A LOCK without a body refreshes an existing lock."""
        body = await read_xml_body(request)
        seconds = headers.parse_lock_timeout(request)
        if not body:
            return replies.lock_response(dav.root, await self._resources.refresh(dav, seconds), 200)
        options = bodies.parse_lock(body, seconds, is_deep=headers.parse_depth(request, "0", INFINITY) == INFINITY)
        lock, is_new = await self._resources.lock(dav, options, _guess_mime_type(dav))
        return replies.lock_response(dav.root, lock, 201 if is_new else 200)

    async def unlock(self, request: Request, dav: DavRequest) -> Response:
        token = request.headers.get("lock-token", "").strip("<>")
        if not token:
            raise InvalidField(field="Lock-Token", reason="is required")
        await self._resources.unlock(dav, token)
        return Response(status_code=204)


def build_incoming_file(request: Request, dav: DavRequest, size_bytes: int | None) -> IncomingFile:
    """Describe the file that this request uploads, either whole or by joining its parts."""
    read = RequestBody(request).read_strict
    details = FileDetails(_guess_mime_type(dav), headers.parse_attributes(request), parse_declared_checksums(request))
    return IncomingFile(size_bytes, read, details)


def _build_id_header(dav: DavRequest, written: WrittenEntry) -> dict[str, str]:
    return {"OC-FileId": app_properties.format_id(written.number, dav.names, is_own=written.is_own)}


async def read_xml_body(request: Request) -> bytes:
    return await read_body(request, bodies.MAX_BYTES, BODY_TIMEOUT_S)


def _is_finder(request: Request) -> bool:
    return request.headers.get("user-agent", "").startswith("WebDAVFS/")


def _downloads_safely(request: Request, requested: bodies.RequestedProperties) -> bool:
    """Return whether the client is known to keep its own copy of a file if a download fails.

    Before 1.63, rclone empties its copy of a large file before it requests the first byte. Distributions' builds don't
    send their version, so we recognise a newer one by the permissions that it has requested since 1.66.
    """
    return headers.is_rclone(request) and properties.PERMISSIONS in requested.names


def _guess_mime_type(dav: DavRequest) -> str:
    """Guess the MIME type from the file name, because file managers omit it or send the wrong one."""
    return guess_type(dav.names[-1] if dav.names else "")
