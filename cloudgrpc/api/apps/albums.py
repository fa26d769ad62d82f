"""Show a user's albums as read-only folders in the Android app's "Albums" tab.

Only device keys can see albums, because an album can include files from anywhere in the user's drive.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import quote

from cloudgrpc.api.http.compression import Compressed
from cloudgrpc.api.http.parameters import to_number
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.api.webdav import bodies, headers, mounts, replies
from cloudgrpc.api.webdav.methods import ENTRIES_PER_WRITE, xml_of
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.link_terms import archive_name
from cloudgrpc.errors import AlbumsReadOnly, AlbumUnknown
from cloudgrpc.meta.files.descriptions import File

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.actions.links.albums import Albums
    from cloudgrpc.actions.webdav.resources import Resources
    from cloudgrpc.api.http.downloads import FileDownload
    from cloudgrpc.api.http.streamed_response import Write
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.api.webdav.methods import Methods
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.links.albums import ListedAlbum
    from cloudgrpc.meta.webdav.reading import Resource

CHANGING_VERBS = ("MKCOL", "PUT", "DELETE", "MOVE", "COPY", "PROPPATCH")
NO_COVER = -1


class AlbumFolders:
    def __init__(self, albums: Albums, resources: Resources, methods: Methods, files: FileDownload) -> None:
        self._albums = albums
        self._resources = resources
        self._methods = methods
        self._files = files

    def routes(self, keys: KeyCalls) -> list[Route]:
        folder = f"{mounts.PHOTOS}/{{user}}/albums"
        anything = f"{mounts.PHOTOS}/{{user}}/{{rest:path}}"
        return [
            keys.route("PROPFIND", folder, self._list, "SharingService/ListAlbums"),
            keys.route("PROPFIND", f"{folder}/{{album}}", self._open, "SharingService/OpenAlbum"),
            keys.route("GET", f"{folder}/{{album}}/{{member}}", self._get, "FileService/DownloadFile"),
            *(keys.route(verb, anything, _refuse, "SharingService/ChangeAlbum") for verb in CHANGING_VERBS),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        root = _root_of(request)
        # Android treats every response with status 200 as an album, so the parent folder must not have that status.
        itself = replies.response(root, (), {404: ["<nc:nbItems/>"]}, is_folder=True)
        albums = {} if request.headers.get("depth") == "0" else await self._by_name(caller)
        listed = [_album(root, name, album) for name, album in reversed(albums.items())]
        return replies.multistatus(itself + "".join(listed))

    async def _open(self, request: Request, caller: Caller) -> Response:
        wanted = bodies.wanted_in(await xml_of(request))
        name = request.path_params["album"]
        album = (await self._by_name(caller)).get(name)
        if album is None:
            raise AlbumUnknown
        dav = headers.dav_request(request, caller, (name,), mounts.Mount(_root_of(request)))
        # Android requests an album's own properties with depth 1, and would mistake its photos for more albums.
        has_members = request.headers.get("depth") != "0" and f"{replies.NC}nbItems" not in wanted.names

        async def write_body(write: Write) -> None:
            await write((replies.PROLOG + replies.OPENING + _album(dav.root, name, album)).encode())
            token = ""
            has_more = has_members
            while has_more:
                members, token = await self._members(caller, album, name, token)
                await write((await self._methods.describe(dav, members, wanted)).encode())
                has_more = bool(token)
            await write(replies.CLOSING.encode())

        return Compressed(StreamedResponse(write_body, replies.HEADERS, 207))

    async def _get(self, request: Request, caller: Caller) -> Response:
        number, _, _ = request.path_params["member"].partition("-")
        file_id = await self._resources.id_by_number(caller, to_number(number, "path"))
        return await self._files.content(request, caller, file_id)

    async def _members(self, caller: Caller, album: ListedAlbum, name: str, token: str) -> tuple[list[Resource], str]:
        """Return a page of an album's files and the next token. Names are prefixed with the file's unique number."""
        found, token = await self._albums.members(caller, album.album_id, ENTRIES_PER_WRITE, token)
        file_ids = [one.entry.file_id for one in found if isinstance(one.entry, File)]
        files = await self._resources.by_ids(caller, file_ids)
        return [replace(file, names=(name, f"{file.number}-{file.names[-1]}")) for file in files], token

    async def _by_name(self, caller: Caller) -> dict[str, ListedAlbum]:
        """Return the albums keyed by folder name, oldest first. If names clash, the newer album gets a number."""
        if caller.key is None or not caller.key.is_for_device or caller.key.is_confined:
            return {}
        albums, token = await self._albums.mine(caller, 0, "")
        while token:
            page, token = await self._albums.mine(caller, 0, token)
            albums += page
        named: dict[str, ListedAlbum] = {}
        for album in reversed(albums):
            name = archive_name(album.name)
            if name in named:
                name = paths.free_name(name, named.__contains__)
            named[name] = album
        return named


async def _refuse(_request: Request, _caller: Caller) -> Response:
    raise AlbumsReadOnly


def _root_of(request: Request) -> str:
    return f"{mounts.PHOTOS}/{quote(request.path_params['user'], safe='@')}/albums"


def _album(root: str, name: str, album: ListedAlbum) -> str:
    first_at, last_at = album.taken_between or (album.created_at, album.created_at)
    date_range = json.dumps({"start": first_at // 10**6, "end": last_at // 10**6})
    properties = [
        "<d:resourcetype><d:collection/></d:resourcetype>",
        f"<nc:last-photo>{album.cover.entry_number if album.cover else NO_COVER}</nc:last-photo>",
        f"<nc:nbItems>{album.file_count}</nc:nbItems>",
        f"<nc:dateRange>{date_range}</nc:dateRange>",
        "<nc:location/><nc:collaborators/>",
    ]
    return replies.response(root, (name,), {200: properties}, is_folder=True)
