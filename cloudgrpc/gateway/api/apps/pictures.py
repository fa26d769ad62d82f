"""Serve thumbnails and previews to the apps, which identify a file by its number or path."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import split_path
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.http.parameters import parse_number
from cloudgrpc.gateway.api.http.previews import build_picture_response
from cloudgrpc.gateway.meta.webdav.checks import get_etags
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.gateway.actions.photos.previews import PreviewProvider
    from cloudgrpc.gateway.actions.webdav.resources import DavResources
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

PATHS = (
    "/index.php/core/preview",
    "/index.php/core/preview.png",
    "/index.php/apps/files_trashbin/preview",
    "/index.php/apps/files/api/v1/thumbnail/{x}/{y}/{file:path}",
)

# The largest size that a high-density screen requests for a grid tile. Tiles get a thumbnail, because a preview would
# use many times more data.
MAX_TILE_PIXELS = 512

# Half the screen height of the tallest phones.
HALF_SCREEN_PIXELS = 1600

# Limits on the longer side of a downscaled preview.
MIN_PIXELS = 256
MAX_PIXELS = 800


def build_routes(runner: AccessKeyRequestRunner, resources: DavResources, previews: PreviewProvider) -> list[Route]:
    async def send(request: Request, caller: Caller) -> Response:
        params = {**request.query_params, **request.path_params}
        if "fileId" in params:
            file_id = await resources.find_id_by_number(caller, parse_number(params["fileId"], "fileId"))
        else:
            file_id = await resources.find_id_by_path(
                DavRequest(caller, tuple(split_path(f"/{params.get('file', '')}", "file")))
            )
        # The apps send -1 for a side that can be any length.
        short, long = sorted(parse_number(params.get(side, "0").removeprefix("-"), side) for side in "xy")
        # A non-square size comes from Android, which requests half its screen size both for the viewer and for each
        # tile in the media tab.
        is_screen = 1 < short < long
        size: Size = "thumbnail" if long <= MAX_TILE_PIXELS and not is_screen else "preview"
        # The last argument skips reading the image if the request's ETag shows that the app already has it.
        image = await previews.read(caller, file_id, 0, size, conditional.make_etag_check(request))
        if is_screen and long <= HALF_SCREEN_PIXELS:
            image = await previews.downscale(caller.account_id, image, min(max(long, MIN_PIXELS), MAX_PIXELS))
        # The file's ETag, as the app saw it in its listing.
        etag = (params.get("c") or params.get("etag", "")).strip('"')
        return build_picture_response(
            request,
            image,
            size,
            # A URL that identifies the file's current version can be cached without revalidation.
            names_version=f'"{etag}"' in get_etags(image.file, DavRequest(caller, (), is_by_app=True)),
        )

    return [runner.build_route("GET", path, send, "FileService/DownloadFile") for path in PATHS]
