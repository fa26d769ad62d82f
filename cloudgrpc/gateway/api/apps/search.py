"""File search for the mobile apps: the media tab, favourites, recent files and search by name."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote

from starlette.responses import Response

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.files import paths
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.actions.files.file_search import SearchTerms
from cloudgrpc.gateway.api.apps import ocs
from cloudgrpc.gateway.api.apps.search_query import MAX_RESULTS, SearchQuery, parse_report, parse_search
from cloudgrpc.gateway.api.http import parameters
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse
from cloudgrpc.gateway.api.webdav import bodies, headers, mounts, replies
from cloudgrpc.gateway.api.webdav.app_properties import has_preview
from cloudgrpc.gateway.api.webdav.methods import ENTRIES_PER_WRITE, read_xml_body
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.backups.listing_guard import ListingGuard
    from cloudgrpc.gateway.actions.files.file_search import FileSearch
    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.api.webdav.methods import DavMethods
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.descriptions import Folder
    from cloudgrpc.gateway.meta.files.file_search import SearchHit
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

    # A function that fetches one page, given a page size and a page token.
    PageFetcher = Callable[[int, str], Awaitable[tuple[list[SearchHit], str]]]

ROOT = "/remote.php/dav"
RPC = "FileService/SearchFiles"
PAGE_SIZE = 500
NAME_RESULTS_PER_PAGE = 25


class AppSearch:
    """The search routes for the apps. `public_url` is the setting from [web]."""

    def __init__(
        self,
        searching: FileSearch,
        resources: DavResources,
        methods: DavMethods,
        listing_guard: ListingGuard,
        public_url: str,
    ) -> None:
        self._listing_guard = listing_guard
        self._searching = searching
        self._resources = resources
        self._methods = methods
        self._public_url = public_url

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        return [
            *(
                runner.build_route(verb, ROOT, _describe_root, "FileService/ResolvePath")
                for verb in ("OPTIONS", "GET", "PROPFIND")
            ),
            runner.build_route("SEARCH", ROOT, self._search, RPC),
            ocs.build_route(runner, "GET", "/search/providers", _list_providers, RPC),
            ocs.build_route(runner, "GET", "/search/providers/files/search", self._search_by_name, RPC),
        ]

    async def report(self, request: Request, dav: DavRequest) -> Response:
        """Handle a REPORT request for a folder."""
        return await self._respond(dav, parse_report(await read_xml_body(request)))

    async def _search(self, request: Request, caller: Caller) -> Response:
        query = parse_search(await read_xml_body(request))
        # The scope is "files/USER/FOLDER/...". Pad it so that a shorter scope can still be unpacked.
        parts = [*paths.split_path(f"/{query.scope.removeprefix(ROOT)}", "scope"), "", ""]
        _, user, *names = parts
        mounts.check_user(user, caller)
        mount = mounts.for_user(quote(user or caller.account_id, safe="@"))
        return await self._respond(headers.build_dav_request(request, caller, tuple(filter(None, names)), mount), query)

    async def _respond(self, dav: DavRequest, query: SearchQuery) -> Response:
        # Android deletes its offline copies of the photos that a search leaves out.
        if dav.is_by_app and query.number is None:
            await self._listing_guard.check()
        entry_ids = await self._find_ids(dav, query)

        async def write_body(write: BodyWriter) -> None:
            await write((replies.PROLOG + replies.MULTISTATUS_START).encode())
            for start in range(0, len(entry_ids), ENTRIES_PER_WRITE):
                resources = await self._resources.find_by_ids(dav.caller, entry_ids[start : start + ENTRIES_PER_WRITE])
                inside = [resource for resource in resources if _is_inside(resource, dav)]
                await write((await self._methods.describe(dav, inside, query.requested)).encode())
            await write(replies.MULTISTATUS_END.encode())

        return CompressedResponse(StreamedResponse(write_body, replies.HEADERS, 207))

    async def _search_by_name(self, request: Request, caller: Caller) -> object:
        """Handle a query from the search box in newer apps."""
        skipped = min(parameters.get_number(request, "cursor") or 0, MAX_RESULTS)
        query = SearchQuery(
            bodies.RequestedProperties(),
            limit=NAME_RESULTS_PER_PAGE,
            skipped=skipped,
            name=request.query_params.get("term", ""),
        )
        resources = await self._resources.find_by_ids(caller, await self._find_ids(DavRequest(caller, ()), query))
        entries = [_to_search_result(resource, ocs.get_origin(request, self._public_url)) for resource in resources]
        has_more = len(resources) == NAME_RESULTS_PER_PAGE and skipped < MAX_RESULTS
        return {"name": "Files", "isPaginated": has_more, "entries": entries, "cursor": skipped + len(resources)}

    async def _find_ids(self, dav: DavRequest, query: SearchQuery) -> list[str]:
        """Return the IDs of the entries that match a query, applying its offset and limit.

        Name matches and favourites are sorted by name, folders first. Otherwise, a query with MIME types returns media,
        and any other query returns recent files.
        """
        if query.number is not None:
            with suppress(Missing):
                return [await self._resources.find_id_by_number(dav.caller, query.number)]
            return []
        resource, _ = await self._resources.find(dav, with_usage=False)
        # If the path isn't a stored file or folder, there is no folder to search. `_find_media` still searches the
        # shares that appear under that path.
        folder_id = resource.entry.entry_id if resource.entry else None
        end = query.skipped + query.limit
        fetch_page = _fetch_empty_page if folder_id is None else self._get_page_fetcher(dav.caller, folder_id, query)
        if query.name or query.only_favourites:
            entries = await _collect_entries(fetch_page, query, max(end, MAX_RESULTS))
            entries.sort(key=lambda entry: (isinstance(entry, File), sort_key(entry.name)))
        elif query.types:
            entries = [*await self._find_media(dav, folder_id, query, end)]
        else:
            entries = await _collect_entries(fetch_page, query, end)
        return [entry.file_id if isinstance(entry, File) else entry.folder_id for entry in entries[query.skipped : end]]

    async def _find_media(self, dav: DavRequest, folder_id: str | None, query: SearchQuery, count: int) -> list[File]:
        """Return the newest photos and videos in a folder, including the shares that appear under it.

        Shares must be included, because Android deletes any files it knows about that are missing from the response.
        """
        shares = await self._resources.shares(dav.caller)
        shared_entries = [share.entry for share in shares if share.entry and _is_inside(share, dav)]
        entries = [entry for entry in shared_entries if _has_type(entry, query)]

        shared_folder_ids = [entry.folder_id for entry in shared_entries if not isinstance(entry, File)]
        for searched_id in (folder_id, *shared_folder_ids):
            if searched_id:
                entries += await self._find_media_in_folder(dav.caller, searched_id, query, count)

        # Shares can be nested, so the same file may have been found twice.
        files = {}
        for entry in entries:
            if isinstance(entry, File) and query.covers(_sort_time(entry, query)):
                files[entry.file_id] = entry
        return sorted(files.values(), key=lambda file: (_sort_time(file, query), file.file_id), reverse=True)

    async def _find_media_in_folder(
        self, caller: Caller, folder_id: str, query: SearchQuery, count: int
    ) -> list[File | Folder]:
        """Return up to `count` photos and videos under a folder, plus up to `count` that have no media metadata."""
        # Android deletes its offline copy of any photo missing from the response, so include hidden photos and omit
        # only locked ones.
        decoded = PhotoFilter(
            folder_id, since=query.since, before=query.before, is_by_change=query.is_by_change, with_hidden=True
        )
        undecoded = replace(decoded, is_undecoded=True)
        entries = []
        for photo_filter in (decoded, undecoded):
            entries += await _collect_entries(partial(self._searching.list_photos, caller, photo_filter), query, count)
        return entries

    def _get_page_fetcher(self, caller: Caller, folder_id: str, query: SearchQuery) -> PageFetcher:
        if query.only_favourites:
            return partial(self._searching.list_favourites, caller)
        if query.name:
            return partial(self._searching.search, caller, folder_id, SearchTerms(query.name, "", "", 0, ""))
        return _fetch_empty_page if query.since is None else partial(self._fetch_recent, caller, query.since)

    async def _fetch_recent(self, caller: Caller, since: int, size: int, token: str) -> tuple[list[SearchHit], str]:
        results, token = await self._searching.list_recent(caller, size, token, with_shares=True)
        recent = [result for result in results if result.entry.modified_at >= since]
        return recent, token if len(recent) == len(results) else ""


async def _collect_entries(fetch_page: PageFetcher, query: SearchQuery, count: int) -> list[File | Folder]:
    """Return up to `count` entries that match the query's types."""
    entries = list["File | Folder"]()
    token = ""
    while True:
        page, token = await fetch_page(PAGE_SIZE, token)
        entries += [result.entry for result in page if not query.types or _has_type(result.entry, query)]
        if not token or len(entries) >= count:
            return entries[:count]


async def _fetch_empty_page(_size: int, _token: str) -> tuple[list[SearchHit], str]:
    return [], ""


def _has_type(entry: File | Folder, query: SearchQuery) -> bool:
    """Return whether a file has a requested MIME type, or is a requested kind of media according to its name."""
    if not isinstance(entry, File):
        return False
    by_name = {"picture": "image/", "video": "video/"}.get(entry.media.kind if entry.media else "", "")
    return entry.mime_type.lower().startswith(query.types) or by_name in query.types


def _sort_time(file: File, query: SearchQuery) -> int:
    if file.media and file.media.kind != "pdf" and not query.is_by_change:
        return file.media.taken_at
    return file.modified_at if file.attributes.modified_ns is None else file.attributes.modified_ns // 1000


def _is_inside(resource: DavResource, dav: DavRequest) -> bool:
    return list(map(paths.name_key, resource.names[: len(dav.names)])) == list(map(paths.name_key, dav.names))


async def _describe_root(request: Request, _caller: Caller) -> Response:
    if request.method == "PROPFIND":
        folder = {200: ["<d:resourcetype><d:collection/></d:resourcetype>"]}
        return replies.build_multistatus(replies.format_response_element(ROOT, (), folder, is_folder=True))
    return Response(headers={"DAV": "1", "Allow": "OPTIONS, GET, HEAD, PROPFIND, SEARCH", "DASL": "<DAV:basicsearch>"})


async def _list_providers(_request: Request, _caller: Caller) -> object:
    return [{"id": "files", "appId": "files", "name": "Files", "order": 0}]


def _to_search_result(resource: DavResource, origin: str) -> object:
    preview = f"{origin}/index.php/core/preview?fileId={resource.number}&x=256&y=256"
    folder = resource.names[: -1 if isinstance(resource.entry, File) else None]
    return {
        "title": resource.names[-1],
        "subline": "/".join(resource.names[:-1]),
        "thumbnailUrl": preview if has_preview(resource.entry) else "",
        "resourceUrl": f"{origin}/files/{quote('/'.join(folder))}",
        "icon": "" if isinstance(resource.entry, File) else "icon-folder",
        "rounded": False,
        "attributes": {"fileId": str(resource.number), "path": "/" + "/".join(resource.names)},
    }
