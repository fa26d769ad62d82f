"""Give the mobile apps a URL that a media player can use to stream video or audio.

As in Nextcloud's "direct" API, the app requests the URL using its password. It passes the URL to the phone's player,
which reads the file with range requests and no password. `StreamLinks` signs and verifies the URL.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.apps import ocs
from cloudgrpc.gateway.api.http.parameters import parse_number

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.actions.webdav.stream_links import StreamLinks
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

PATH = "/remote.php/direct"


def build_routes(
    runner: AccessKeyRequestRunner,
    links: StreamLinks,
    resources: DavResources,
    files: FileDownloadRoute,
    public_url: str,
) -> list[Route]:
    async def issue_address(request: Request, caller: Caller) -> object:
        fields = await ocs.read_fields(request)
        entry_number = parse_number(fields.get("fileId", ""), "fileId")
        file_id = await resources.find_id_by_number(caller, entry_number)
        origin = ocs.get_origin(request, public_url)
        return {"url": f"{origin}{PATH}/{links.token(caller, file_id)}"}

    async def send_file(request: Request) -> Response:
        player, stream_request = await links.open(request.path_params["token"])

        # The URL is only valid for the content the file had when it was issued. Otherwise, a rewind could expose an old
        # draft through it.
        return await files.serve_if_unchanged(request, player, stream_request.file_id, since_at=stream_request.asked_at)

    return [
        ocs.build_route(runner, "POST", "/apps/dav/api/v1/direct", issue_address, "FileService/GetFileMetadata"),
        runner.runner.build_route(f"{PATH}/{{token}}", send_file, "FileService/DownloadFile"),
    ]
