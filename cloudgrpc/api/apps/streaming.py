"""Answer the phones' request for an address from which a player reads a video or song.

The app asks with its password, as in Nextcloud's "direct" API. It hands the address to the phone's player, which then
reads the file in ranges without any password. `StreamLinks` signs and checks the address.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.apps import ocs
from cloudgrpc.api.http.parameters import to_number

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.actions.webdav.resources import Resources
    from cloudgrpc.actions.webdav.stream_links import StreamLinks
    from cloudgrpc.api.http.downloads import FileDownload
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.meta.accounts.accounts import Caller

PATH = "/remote.php/direct"


def routes(
    keys: KeyCalls, links: StreamLinks, resources: Resources, files: FileDownload, public_url: str
) -> list[Route]:
    async def issue_address(request: Request, caller: Caller) -> object:
        fields = await ocs.fields_of(request)
        entry_number = to_number(fields.get("fileId", ""), "fileId")
        file_id = await resources.id_by_number(caller, entry_number)
        origin = ocs.origin_of(request, public_url)
        return {"url": f"{origin}{PATH}/{links.token(caller, file_id)}"}

    async def send_file(request: Request) -> Response:
        player, asked = await links.open(request.path_params["token"])

        # The address was given for the content of that moment. A rewind could otherwise hand an old draft to it.
        return await files.unchanged_content(request, player, asked.file_id, since_at=asked.asked_at)

    return [
        ocs.route(keys, "POST", "/apps/dav/api/v1/direct", issue_address, "FileService/GetFileMetadata"),
        keys.calls.route(f"{PATH}/{{token}}", send_file, "FileService/DownloadFile"),
    ]
