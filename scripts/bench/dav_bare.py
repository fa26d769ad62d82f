"""`dav_bare.py PORT`: answer rclone from memory with bare starlette, without keys, database, nodes or disk."""

from __future__ import annotations

import asyncio
import sys
from collections import defaultdict
from typing import TYPE_CHECKING

from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.servers.http_listener import HttpListener
from cloudgrpc.servers.process import run_async

if TYPE_CHECKING:
    from starlette.requests import Request


def entry(path: str, content: bytes | None = None) -> str:
    kind = "<collection/>" if content is None else ""
    return (
        f"<response><href>{path}</href><propstat><prop><resourcetype>{kind}</resourcetype>"
        f"<getcontentlength>{len(content or b'')}</getcontentlength>"
        "<getlastmodified>Fri, 14 Jul 2017 02:40:00 GMT</getlastmodified></prop>"
        "<status>HTTP/1.1 200 OK</status></propstat></response>"
    )


def build_app() -> Starlette:
    folders: defaultdict[str, dict[str, bytes]] = defaultdict(dict)

    async def respond(request: Request) -> Response:
        path = request.scope["path"].rstrip("/")
        body = await request.body()
        siblings = folders[path.rpartition("/")[0]]
        if request.method == "GET":
            return Response(siblings[path])
        if request.method == "PROPFIND":
            members = folders[path] if request.headers["depth"] == "1" else {}
            xml = entry(path, siblings.get(path)) + "".join(entry(*one) for one in members.items())
            return Response(f'<multistatus xmlns="DAV:">{xml}</multistatus>', 207)
        if request.method == "PUT":
            siblings[path] = body
        return Response(status_code=201)

    return Starlette(routes=[Route("/{path:path}", respond, methods=["GET", "PUT", "MKCOL", "PROPFIND"])])


async def serve(port: int) -> None:
    await HttpListener(build_app(), "127.0.0.1", port, "PORT").start()
    await asyncio.Event().wait()


if __name__ == "__main__":
    run_async(serve(int(sys.argv[1])))
