"""Expose the trash and a file's previous versions to the apps as folders. A MOVE out of them restores the item."""

from __future__ import annotations

from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from starlette.responses import Response

from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.parameters import parse_number
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse
from cloudgrpc.gateway.api.webdav import replies
from cloudgrpc.gateway.meta.files.trash import RestoreTarget

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.actions.files.trash import Trash
    from cloudgrpc.gateway.actions.files.versions import FileVersions
    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.trash import TrashRecord
    from cloudgrpc.gateway.meta.files.versions import ListedVersion

ROOT = "/remote.php/dav"


class TrashFolder:
    """The trash as a WebDAV folder. Entries are named by ID, because deleted files can have the same name."""

    def __init__(self, trash: Trash) -> None:
        self._trash = trash

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        folder = f"{ROOT}/trashbin/{{user}}/trash"
        entry = f"{folder}/{{ids:path}}"
        return [
            *(runner.build_route("PROPFIND", path, self._list, "HistoryService/ListTrash") for path in (folder, entry)),
            runner.build_route("DELETE", folder, self._empty, "HistoryService/EmptyTrash"),
            runner.build_route("DELETE", entry, self._purge, "FileService/DeleteFile"),
            runner.build_route("MOVE", entry, self._restore, "HistoryService/RestoreFile"),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        ids = tuple(filter(None, request.path_params.get("ids", "").split("/")))
        names = ("trashbin", request.path_params["user"], "trash", *ids)
        folder_id = "".join(ids[-1:])
        first_page = await self._trash.list(caller, 0, "", folder_id)

        async def write_body(write: BodyWriter) -> None:
            await write((replies.PROLOG + replies.MULTISTATUS_START + _build_entry_xml(names, {})).encode())
            page, token = first_page if request.headers.get("depth") != "0" else ([], "")
            while page or token:
                await write("".join(_build_trash_entry_xml(names, item.trashed) for item in page).encode())
                page, token = await self._trash.list(caller, 0, token, folder_id) if token else ([], "")
            await write(replies.MULTISTATUS_END.encode())

        return CompressedResponse(StreamedResponse(write_body, replies.HEADERS, 207))

    async def _empty(self, _request: Request, caller: Caller) -> Response:
        await self._trash.empty(caller)
        return Response(status_code=204)

    async def _purge(self, request: Request, caller: Caller) -> Response:
        await self._trash.purge(caller, _last_id(request))
        return Response(status_code=204)

    async def _restore(self, request: Request, caller: Caller) -> Response:
        await self._trash.restore(caller, _last_id(request), RestoreTarget(None, resolves_conflicts=True))
        return Response(status_code=201)


class VersionFolders:
    """Previous versions as WebDAV folders. A version's name is its Unix time, which Android uses to build its URL."""

    def __init__(self, versions: FileVersions, resources: DavResources, files: FileDownloadRoute) -> None:
        self._versions = versions
        self._resources = resources
        self._files = files

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        folder = f"{ROOT}/versions/{{user}}/versions/{{number}}"
        return [
            runner.build_route("PROPFIND", folder, self._list, "HistoryService/ListVersions"),
            runner.build_route("GET", f"{folder}/{{time}}", self._get, "FileService/DownloadFile"),
            runner.build_route("MOVE", f"{folder}/{{time}}", self._restore, "HistoryService/RestoreVersion"),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        names = ("versions", request.path_params["user"], "versions", request.path_params["number"])
        _, previous_versions = await self._list_previous_versions(request, caller)
        responses = (
            _build_version_xml(names, time_s, version) for time_s, version in reversed(previous_versions.items())
        )
        return replies.build_multistatus(_build_entry_xml(names, {}) + "".join(responses))

    async def _get(self, request: Request, caller: Caller) -> Response:
        return await self._files.content(request, caller, *await self._get_requested_version(request, caller))

    async def _restore(self, request: Request, caller: Caller) -> Response:
        await self._versions.restore(caller, *await self._get_requested_version(request, caller), None)
        return Response(status_code=201)

    async def _list_previous_versions(self, request: Request, caller: Caller) -> tuple[str, dict[int, ListedVersion]]:
        """Return the file's ID and its previous versions, keyed by their timestamp in seconds.

        Versions created in the same second are moved to the following seconds, so that their names are unique.
        """
        file_id = await self._resources.find_id_by_number(caller, parse_number(request.path_params["number"], "path"))
        versions, _ = await self._versions.list(caller, file_id, 0, "")
        previous_versions = {}
        time_s = 0
        for version in reversed(versions[1:]):
            time_s = max(time_s + 1, version.created_at // 10**6)
            previous_versions[time_s] = version
        return file_id, previous_versions

    async def _get_requested_version(self, request: Request, caller: Caller) -> tuple[str, int]:
        file_id, previous_versions = await self._list_previous_versions(request, caller)
        for time_s, version in previous_versions.items():
            if str(time_s) == request.path_params["time"]:
                return file_id, version.version
        raise Missing(what="This version")


def _last_id(request: Request) -> str:
    return str(request.path_params["ids"].rpartition("/")[2])


def _build_trash_entry_xml(folder: Names, entry: TrashRecord) -> str:
    values = {
        "nc:trashbin-filename": entry.name,
        "nc:trashbin-original-location": entry.path.removeprefix("/"),
        "nc:trashbin-deletion-time": entry.trashed_at // 10**6,
        "d:getlastmodified": format_date_time(entry.trashed_at // 10**6),
        # Android uses this ID to request the thumbnail.
        "oc:id": entry.number,
        "oc:fileid": entry.number,
        "oc:size": entry.size_bytes + entry.total_bytes,
    }
    file_values = {
        "d:getcontentlength": entry.size_bytes,
        "d:getcontenttype": entry.mime_type,
        "nc:has-preview": "true" if detect_kind(entry.name, entry.mime_type) else "false",
    }
    return _build_entry_xml((*folder, entry.entry_id), values if entry.is_folder else values | file_values)


def _build_version_xml(folder: Names, time_s: int, version: ListedVersion) -> str:
    values = {
        "d:getlastmodified": format_date_time(time_s),
        "d:getcontentlength": version.size_bytes,
        "d:getcontenttype": version.mime_type,
        "d:getetag": f'"{version.version}"',
    }
    return _build_entry_xml((*folder, str(time_s)), values)


def _build_entry_xml(names: Names, values: Mapping[str, object]) -> str:
    """Build the WebDAV response for a file, or for a folder if `values` has no content length.

    The apps only request these few properties, and ignore any extra ones.
    """
    is_folder = "d:getcontentlength" not in values
    properties = [f"<{tag}>{replies.escape_text(str(value))}</{tag}>" for tag, value in values.items()]
    kind = f"<d:resourcetype>{'<d:collection/>' if is_folder else ''}</d:resourcetype>"
    return replies.format_response_element(ROOT, names, {200: [kind, *properties]}, is_folder=is_folder)
