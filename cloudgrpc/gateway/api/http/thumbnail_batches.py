"""Send many thumbnails in one response: /thumbnails?id=ID.VERSION&id=ID.VERSION.

The body is a stream of length-prefixed records. Each record is a line of JSON that gives the length, followed by that
many bytes of JPEG. Records are sent as soon as they're ready, so a slow node or decoder only delays its own thumbnail.
"""

from __future__ import annotations

import asyncio
import json
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.errors import CloudError, InvalidField
from cloudgrpc.gateway.api.http import conditional, parameters
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse
from cloudgrpc.gateway.meta.photos.previews import RequestedVersion

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.photos.previews import PreviewProvider, PreviewReader
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter

# More than fit on a phone screen. With SQLite, looking up this many thumbnails blocks the gateway for about 2 ms.
MAX_THUMBNAILS = 32


def build_routes(runner: HttpRequestRunner, previews: PreviewProvider) -> list[Route]:
    async def send(request: Request) -> Response:
        caller = await runner.authenticate(request)
        requested = _parse_requested_versions(request)
        readings = await previews.read_many(caller, list(requested.values()), "thumbnail")
        is_versioned = all(item.version for item in requested.values())
        caching = conditional.CACHE_IMMUTABLE if is_versioned else conditional.CACHE_REVALIDATE
        headers = {**build_content_headers("thumbnails", UNKNOWN_TYPE), **caching}
        write_body = partial(_write_records, dict(zip(requested, readings, strict=True)))
        return conditional.check_generated_response(request, StreamedResponse(write_body, headers))

    return [runner.build_route("/thumbnails", send, "FileService/DownloadFile")]


def _parse_requested_versions(request: Request) -> dict[str, RequestedVersion]:
    """Return the requested file versions, keyed by their `id` parameter. Raises: InvalidField."""
    names = request.query_params.getlist("id")
    if not 1 <= len(names) <= MAX_THUMBNAILS:
        raise InvalidField(field="id", reason=f"must be specified between 1 and {MAX_THUMBNAILS} times")
    requested = {}
    for name in names:
        file_id, _, version = name.partition(".")
        requested[name] = RequestedVersion(file_id, parameters.parse_number(version or "0", "version"))
    return requested


async def _write_records(readings: Mapping[str, PreviewReader], write: BodyWriter) -> None:
    """Read all thumbnails concurrently, and send those that finish together in a single write."""
    tasks = [asyncio.create_task(_read_record(name, reading)) for name, reading in readings.items()]
    pending = set(tasks)
    try:
        while pending:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            await write(b"".join(task.result() for task in tasks if task in done))
    finally:
        for task in pending:
            task.cancel()


async def _read_record(name: str, reading: PreviewReader) -> bytes:
    try:
        image = await reading()
    except CloudError as error:
        return _encode_json_line(id=name, length=0, error=error.code)
    return _encode_json_line(id=name, length=len(image.content), final=bool(image.tag)) + image.content


def _encode_json_line(**fields: object) -> bytes:
    return json.dumps(fields).encode() + b"\n"
