"""Show a user's albums as read-only folders in the Android app's "Albums" tab.

Only device keys can see albums, because an album can include files from anywhere in the user's drive.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import quote

from cloudgrpc.core.files import paths
from cloudgrpc.core.files.link_policy import make_archive_name
from cloudgrpc.errors import AlbumsReadOnly, AlbumUnknown
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.parameters import parse_number
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse
from cloudgrpc.gateway.api.webdav import bodies, headers, mounts, replies
from cloudgrpc.gateway.api.webdav.methods import ENTRIES_PER_WRITE, read_xml_body
from cloudgrpc.gateway.meta.files.descriptions import File

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.links.albums import Albums
    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.api.webdav.methods import DavMethods
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.links.albums import ListedAlbum
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

WRITE_METHODS = ("MKCOL", "PUT", "DELETE", "MOVE", "COPY", "PROPPATCH")
NO_COVER = -1


class AlbumFolders:
    def __init__(self, albums: Albums, resources: DavResources, methods: DavMethods, files: FileDownloadRoute) -> None:
        self._albums = albums
        self._resources = resources
        self._methods = methods
        self._files = files

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        folder = f"{mounts.PHOTOS}/{{user}}/albums"
        catch_all = f"{mounts.PHOTOS}/{{user}}/{{rest:path}}"
        return [
            runner.build_route("PROPFIND", folder, self._list, "SharingService/ListAlbums"),
            runner.build_route("PROPFIND", f"{folder}/{{album}}", self._open, "SharingService/OpenAlbum"),
            runner.build_route("GET", f"{folder}/{{album}}/{{member}}", self._get, "FileService/DownloadFile"),
            *(
                runner.build_route(verb, catch_all, _reject_write, "SharingService/ChangeAlbum")
                for verb in WRITE_METHODS
            ),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        root = _albums_root(request)
        # Android treats every response with status 200 as an album, so the parent folder must not have that status.
        folder_xml = replies.format_response_element(root, (), {404: ["<nc:nbItems/>"]}, is_folder=True)
        albums = {} if request.headers.get("depth") == "0" else await self._get_albums_by_name(caller)
        albums_xml = [_build_album_xml(root, name, album) for name, album in reversed(albums.items())]
        return replies.build_multistatus(folder_xml + "".join(albums_xml))

    async def _open(self, request: Request, caller: Caller) -> Response:
        requested = bodies.parse_propfind(await read_xml_body(request))
        name = request.path_params["album"]
        album = (await self._get_albums_by_name(caller)).get(name)
        if album is None:
            raise AlbumUnknown
        dav = headers.build_dav_request(request, caller, (name,), mounts.DavMount(_albums_root(request)))
        # Android requests an album's own properties with depth 1, and would mistake its photos for more albums.
        has_members = request.headers.get("depth") != "0" and f"{replies.NC}nbItems" not in requested.names

        async def write_body(write: BodyWriter) -> None:
            await write((replies.PROLOG + replies.MULTISTATUS_START + _build_album_xml(dav.root, name, album)).encode())
            token = ""
            has_more = has_members
            while has_more:
                members, token = await self._list_members(caller, album, name, token)
                await write((await self._methods.describe(dav, members, requested)).encode())
                has_more = bool(token)
            await write(replies.MULTISTATUS_END.encode())

        return CompressedResponse(StreamedResponse(write_body, replies.HEADERS, 207))

    async def _get(self, request: Request, caller: Caller) -> Response:
        number, _, _ = request.path_params["member"].partition("-")
        file_id = await self._resources.find_id_by_number(caller, parse_number(number, "path"))
        return await self._files.content(request, caller, file_id)

    async def _list_members(
        self, caller: Caller, album: ListedAlbum, name: str, token: str
    ) -> tuple[list[DavResource], str]:
        """Return a page of an album's files and the next token. Names are prefixed with the file's unique number."""
        members, token = await self._albums.list_members(caller, album.album_id, ENTRIES_PER_WRITE, token)
        file_ids = [member.entry.file_id for member in members if isinstance(member.entry, File)]
        files = await self._resources.find_by_ids(caller, file_ids)
        return [replace(file, names=(name, f"{file.number}-{file.names[-1]}")) for file in files], token

    async def _get_albums_by_name(self, caller: Caller) -> dict[str, ListedAlbum]:
        """Return the albums keyed by folder name, oldest first. If names clash, the newer album gets a number."""
        if caller.key is None or not caller.key.is_for_device or caller.key.is_confined:
            return {}
        albums, token = await self._albums.list_own(caller, 0, "")
        while token:
            page, token = await self._albums.list_own(caller, 0, token)
            albums += page
        named: dict[str, ListedAlbum] = {}
        for album in reversed(albums):
            name = make_archive_name(album.name)
            if name in named:
                name = paths.find_free_name(name, named.__contains__)
            named[name] = album
        return named


async def _reject_write(_request: Request, _caller: Caller) -> Response:
    raise AlbumsReadOnly


def _albums_root(request: Request) -> str:
    return f"{mounts.PHOTOS}/{quote(request.path_params['user'], safe='@')}/albums"


def _build_album_xml(root: str, name: str, album: ListedAlbum) -> str:
    first_at, last_at = album.taken_between or (album.created_at, album.created_at)
    date_range = json.dumps({"start": first_at // 10**6, "end": last_at // 10**6})
    properties = [
        "<d:resourcetype><d:collection/></d:resourcetype>",
        f"<nc:last-photo>{album.cover.entry_number if album.cover else NO_COVER}</nc:last-photo>",
        f"<nc:nbItems>{album.file_count}</nc:nbItems>",
        f"<nc:dateRange>{date_range}</nc:dateRange>",
        "<nc:location/><nc:collaborators/>",
    ]
    return replies.format_response_element(root, (name,), {200: properties}, is_folder=True)
