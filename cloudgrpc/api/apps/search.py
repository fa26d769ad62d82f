"""File search for the mobile apps: the media tab, favourites, recent files and search by name."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote

from starlette.responses import Response

from cloudgrpc.actions.files.searching import Question
from cloudgrpc.api.apps import ocs
from cloudgrpc.api.apps.search_query import MAX_RESULTS, Query, report_in, search_in
from cloudgrpc.api.http import parameters
from cloudgrpc.api.http.compression import Compressed
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.api.webdav import bodies, headers, mounts, replies
from cloudgrpc.api.webdav.app_properties import has_preview
from cloudgrpc.api.webdav.methods import ENTRIES_PER_WRITE, xml_of
from cloudgrpc.core.files import paths
from cloudgrpc.errors import Missing
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.photos.timeline import PhotoFilter
from cloudgrpc.meta.webdav.places import DavRequest
from cloudgrpc.text.collation import sort_key

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.files.searching import Searching
    from cloudgrpc.actions.webdav.resources import Resources
    from cloudgrpc.api.http.streamed_response import Write
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.api.webdav.methods import Methods
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.files.descriptions import Folder
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.webdav.reading import Resource

    # A function that fetches one page, given a page size and a page token.
    Pages = Callable[[int, str], Awaitable[tuple[list[Found], str]]]

ROOT = "/remote.php/dav"
RPC = "FileService/SearchFiles"
PAGE_SIZE = 500
NAMES_AT_ONCE = 25


class Search:
    """The search routes for the apps. `public_url` is the setting from [web]."""

    def __init__(self, searching: Searching, resources: Resources, methods: Methods, public_url: str) -> None:
        self._searching = searching
        self._resources = resources
        self._methods = methods
        self._public_url = public_url

    def routes(self, keys: KeyCalls) -> list[Route]:
        return [
            *(keys.route(verb, ROOT, _offer, "FileService/ResolvePath") for verb in ("OPTIONS", "GET", "PROPFIND")),
            keys.route("SEARCH", ROOT, self._search, RPC),
            ocs.route(keys, "GET", "/search/providers", _providers, RPC),
            ocs.route(keys, "GET", "/search/providers/files/search", self._by_name, RPC),
        ]

    async def report(self, request: Request, dav: DavRequest) -> Response:
        """Handle a REPORT request for a folder."""
        return await self._answer(dav, report_in(await xml_of(request)))

    async def _search(self, request: Request, caller: Caller) -> Response:
        query = search_in(await xml_of(request))
        # The scope is "files/USER/FOLDER/...". Pad it so that a shorter scope can still be unpacked.
        parts = [*paths.split_path(f"/{query.scope.removeprefix(ROOT)}", "scope"), "", ""]
        _, user, *names = parts
        mounts.check_user(user, caller)
        mount = mounts.files_of(quote(user or caller.account_id, safe="@"))
        return await self._answer(headers.dav_request(request, caller, tuple(filter(None, names)), mount), query)

    async def _answer(self, dav: DavRequest, query: Query) -> Response:
        entry_ids = await self._ids(dav, query)

        async def write_body(write: Write) -> None:
            await write((replies.PROLOG + replies.OPENING).encode())
            for start in range(0, len(entry_ids), ENTRIES_PER_WRITE):
                found = await self._resources.by_ids(dav.person, entry_ids[start : start + ENTRIES_PER_WRITE])
                inside = [one for one in found if _is_inside(one, dav)]
                await write((await self._methods.describe(dav, inside, query.wanted)).encode())
            await write(replies.CLOSING.encode())

        return Compressed(StreamedResponse(write_body, replies.HEADERS, 207))

    async def _by_name(self, request: Request, caller: Caller) -> object:
        """Handle a query from the search box in newer apps."""
        skipped = min(parameters.number(request, "cursor") or 0, MAX_RESULTS)
        query = Query(bodies.Wanted(), limit=NAMES_AT_ONCE, skipped=skipped, name=request.query_params.get("term", ""))
        found = await self._resources.by_ids(caller, await self._ids(DavRequest(caller, ()), query))
        entries = [_result(one, ocs.origin_of(request, self._public_url)) for one in found]
        has_more = len(found) == NAMES_AT_ONCE and skipped < MAX_RESULTS
        return {"name": "Files", "isPaginated": has_more, "entries": entries, "cursor": skipped + len(found)}

    async def _ids(self, dav: DavRequest, query: Query) -> list[str]:
        """Return the IDs of the entries that match a query, applying its offset and limit.

        Name matches and favourites are sorted by name, folders first. Otherwise, a query with MIME types returns media,
        and any other query returns recent files.
        """
        if query.number is not None:
            with suppress(Missing):
                return [await self._resources.id_by_number(dav.person, query.number)]
            return []
        place, _ = await self._resources.find(dav, with_usage=False)
        # A path with no entry of its own has no folder to search, but `_media` still searches the shares under it.
        folder_id = place.entry.entry_id if place.entry else None
        end = query.skipped + query.limit
        pages = _nothing if folder_id is None else self._pages(dav.person, folder_id, query)
        if query.name or query.only_favourites:
            found = await _first(pages, query, max(end, MAX_RESULTS))
            found.sort(key=lambda entry: (isinstance(entry, File), sort_key(entry.name)))
        elif query.types:
            found = [*await self._media(dav, folder_id, query, end)]
        else:
            found = await _first(pages, query, end)
        return [entry.file_id if isinstance(entry, File) else entry.folder_id for entry in found[query.skipped : end]]

    async def _media(self, dav: DavRequest, folder_id: str | None, query: Query, count: int) -> list[File]:
        """Return the newest photos and videos in a folder, including the shares that appear under it.

        Shares must be included, because Android deletes any files it knows about that are missing from the response.
        """
        shares = await self._resources.shares(dav.person)
        shared_entries = [share.entry for share in shares if share.entry and _is_inside(share, dav)]
        found = [entry for entry in shared_entries if _has_type(entry, query)]

        shared_folder_ids = [entry.folder_id for entry in shared_entries if not isinstance(entry, File)]
        for searched_id in (folder_id, *shared_folder_ids):
            if searched_id:
                found += await self._media_in_folder(dav.person, searched_id, query, count)

        # Shares can be nested, so the same file may have been found twice.
        files = {}
        for entry in found:
            if isinstance(entry, File) and query.covers(_moment(entry, query)):
                files[entry.file_id] = entry
        return sorted(files.values(), key=lambda file: (_moment(file, query), file.file_id), reverse=True)

    async def _media_in_folder(self, person: Caller, folder_id: str, query: Query, count: int) -> list[File | Folder]:
        """Return up to `count` photos and videos under a folder, plus up to `count` that have no media metadata."""
        # Android deletes its offline copy of any photo missing from the response, so include hidden photos and omit
        # only locked ones.
        decoded = PhotoFilter(
            folder_id, since=query.since, before=query.before, is_by_change=query.is_by_change, with_hidden=True
        )
        undecoded = replace(decoded, is_undecoded=True)
        found = []
        for wanted in (decoded, undecoded):
            found += await _first(partial(self._searching.photos, person, wanted), query, count)
        return found

    def _pages(self, person: Caller, folder_id: str, query: Query) -> Pages:
        if query.only_favourites:
            return partial(self._searching.favourites, person)
        if query.name:
            return partial(self._searching.search, person, folder_id, Question(query.name, "", "", 0, ""))
        return _nothing if query.since is None else partial(self._recent, person, query.since)

    async def _recent(self, person: Caller, since: int, size: int, token: str) -> tuple[list[Found], str]:
        found, token = await self._searching.recent(person, size, token)
        recent = [one for one in found if one.entry.modified_at >= since]
        return recent, token if len(recent) == len(found) else ""


async def _first(pages: Pages, query: Query, count: int) -> list[File | Folder]:
    """Return up to `count` entries that match the query's types."""
    found = list["File | Folder"]()
    token = ""
    while True:
        page, token = await pages(PAGE_SIZE, token)
        found += [one.entry for one in page if not query.types or _has_type(one.entry, query)]
        if not token or len(found) >= count:
            return found[:count]


async def _nothing(_size: int, _token: str) -> tuple[list[Found], str]:
    return [], ""


def _has_type(entry: File | Folder, query: Query) -> bool:
    """Return whether a file has a requested MIME type, or is a requested kind of media according to its name."""
    if not isinstance(entry, File):
        return False
    by_name = {"picture": "image/", "video": "video/"}.get(entry.media.kind if entry.media else "", "")
    return entry.mime_type.lower().startswith(query.types) or by_name in query.types


def _moment(file: File, query: Query) -> int:
    if file.media and file.media.kind != "pdf" and not query.is_by_change:
        return file.media.taken_at
    return file.modified_at if file.attributes.modified_ns is None else file.attributes.modified_ns // 1000


def _is_inside(resource: Resource, dav: DavRequest) -> bool:
    return list(map(paths.name_key, resource.names[: len(dav.names)])) == list(map(paths.name_key, dav.names))


async def _offer(request: Request, _caller: Caller) -> Response:
    if request.method == "PROPFIND":
        folder = {200: ["<d:resourcetype><d:collection/></d:resourcetype>"]}
        return replies.multistatus(replies.response(ROOT, (), folder, is_folder=True))
    return Response(headers={"DAV": "1", "Allow": "OPTIONS, GET, HEAD, PROPFIND, SEARCH", "DASL": "<DAV:basicsearch>"})


async def _providers(_request: Request, _caller: Caller) -> object:
    return [{"id": "files", "appId": "files", "name": "Files", "order": 0}]


def _result(found: Resource, origin: str) -> object:
    preview = f"{origin}/index.php/core/preview?fileId={found.number}&x=256&y=256"
    folder = found.names[: -1 if isinstance(found.entry, File) else None]
    return {
        "title": found.names[-1],
        "subline": "/".join(found.names[:-1]),
        "thumbnailUrl": preview if has_preview(found.entry) else "",
        "resourceUrl": f"{origin}/files/{quote('/'.join(folder))}",
        "icon": "" if isinstance(found.entry, File) else "icon-folder",
        "rounded": False,
        "attributes": {"fileId": str(found.number), "path": "/" + "/".join(found.names)},
    }
