"""Expose the trash and a file's previous versions to the apps as folders. A MOVE out of them restores the item."""

from __future__ import annotations

from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from starlette.responses import Response

from cloudgrpc.api.http.compression import Compressed
from cloudgrpc.api.http.parameters import to_number
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.api.webdav import replies
from cloudgrpc.core.photos.media import kind_of
from cloudgrpc.errors import Missing
from cloudgrpc.meta.files.trash import RestoreTarget

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.files.trash import Trash
    from cloudgrpc.actions.files.versions import Versions
    from cloudgrpc.actions.webdav.resources import Resources
    from cloudgrpc.api.http.downloads import FileDownload
    from cloudgrpc.api.http.streamed_response import Write
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.files.trash import Trashed
    from cloudgrpc.meta.files.versions import Content

ROOT = "/remote.php/dav"


class TrashFolder:
    """The trash as a WebDAV folder. Entries are named by ID, because deleted files can have the same name."""

    def __init__(self, trash: Trash) -> None:
        self._trash = trash

    def routes(self, keys: KeyCalls) -> list[Route]:
        folder = f"{ROOT}/trashbin/{{user}}/trash"
        entry = f"{folder}/{{ids:path}}"
        return [
            *(keys.route("PROPFIND", path, self._list, "HistoryService/ListTrash") for path in (folder, entry)),
            keys.route("DELETE", folder, self._empty, "HistoryService/EmptyTrash"),
            keys.route("DELETE", entry, self._purge, "FileService/DeleteFile"),
            keys.route("MOVE", entry, self._restore, "HistoryService/RestoreFile"),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        ids = tuple(filter(None, request.path_params.get("ids", "").split("/")))
        names = ("trashbin", request.path_params["user"], "trash", *ids)
        folder_id = "".join(ids[-1:])
        first = await self._trash.list(caller, 0, "", folder_id)

        async def write_body(write: Write) -> None:
            await write((replies.PROLOG + replies.OPENING + _response(names, {})).encode())
            page, token = first if request.headers.get("depth") != "0" else ([], "")
            while page or token:
                await write("".join(_trashed(names, one.trashed) for one in page).encode())
                page, token = await self._trash.list(caller, 0, token, folder_id) if token else ([], "")
            await write(replies.CLOSING.encode())

        return Compressed(StreamedResponse(write_body, replies.HEADERS, 207))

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

    def __init__(self, versions: Versions, resources: Resources, files: FileDownload) -> None:
        self._versions = versions
        self._resources = resources
        self._files = files

    def routes(self, keys: KeyCalls) -> list[Route]:
        folder = f"{ROOT}/versions/{{user}}/versions/{{number}}"
        return [
            keys.route("PROPFIND", folder, self._list, "HistoryService/ListVersions"),
            keys.route("GET", f"{folder}/{{time}}", self._get, "FileService/DownloadFile"),
            keys.route("MOVE", f"{folder}/{{time}}", self._restore, "HistoryService/RestoreVersion"),
        ]

    async def _list(self, request: Request, caller: Caller) -> Response:
        names = ("versions", request.path_params["user"], "versions", request.path_params["number"])
        _, older = await self._older(request, caller)
        found = (_version(names, time_s, one) for time_s, one in reversed(older.items()))
        return replies.multistatus(_response(names, {}) + "".join(found))

    async def _get(self, request: Request, caller: Caller) -> Response:
        return await self._files.content(request, caller, *await self._named(request, caller))

    async def _restore(self, request: Request, caller: Caller) -> Response:
        await self._versions.restore(caller, *await self._named(request, caller), None)
        return Response(status_code=201)

    async def _older(self, request: Request, caller: Caller) -> tuple[str, dict[int, Content]]:
        """Return the file's ID and its previous versions, keyed by their timestamp in seconds.

        Versions created in the same second are moved to the following seconds, so that their names are unique.
        """
        file_id = await self._resources.id_by_number(caller, to_number(request.path_params["number"], "path"))
        found, _ = await self._versions.list(caller, file_id, 0, "")
        older = {}
        time_s = 0
        for one in reversed(found[1:]):
            time_s = max(time_s + 1, one.created_at // 10**6)
            older[time_s] = one
        return file_id, older

    async def _named(self, request: Request, caller: Caller) -> tuple[str, int]:
        file_id, older = await self._older(request, caller)
        for time_s, one in older.items():
            if str(time_s) == request.path_params["time"]:
                return file_id, one.version
        raise Missing(what="This version")


def _last_id(request: Request) -> str:
    return str(request.path_params["ids"].rpartition("/")[2])


def _trashed(folder: Names, one: Trashed) -> str:
    values = {
        "nc:trashbin-filename": one.name,
        "nc:trashbin-original-location": one.path.removeprefix("/"),
        "nc:trashbin-deletion-time": one.trashed_at // 10**6,
        "d:getlastmodified": format_date_time(one.trashed_at // 10**6),
        # Android uses this ID to request the thumbnail.
        "oc:id": one.number,
        "oc:fileid": one.number,
        "oc:size": one.size_bytes + one.total_bytes,
    }
    of_file = {
        "d:getcontentlength": one.size_bytes,
        "d:getcontenttype": one.mime_type,
        "nc:has-preview": "true" if kind_of(one.name, one.mime_type) else "false",
    }
    return _response((*folder, one.entry_id), values if one.is_folder else values | of_file)


def _version(folder: Names, time_s: int, one: Content) -> str:
    values = {
        "d:getlastmodified": format_date_time(time_s),
        "d:getcontentlength": one.size_bytes,
        "d:getcontenttype": one.mime_type,
        "d:getetag": f'"{one.version}"',
    }
    return _response((*folder, str(time_s)), values)


def _response(names: Names, values: Mapping[str, object]) -> str:
    """Build the WebDAV response for a file, or for a folder if `values` has no content length.

    The apps only request these few properties, and ignore any extra ones.
    """
    is_folder = "d:getcontentlength" not in values
    found = [f"<{tag}>{replies.text(str(value))}</{tag}>" for tag, value in values.items()]
    kind = f"<d:resourcetype>{'<d:collection/>' if is_folder else ''}</d:resourcetype>"
    return replies.response(ROOT, names, {200: [kind, *found]}, is_folder=is_folder)
