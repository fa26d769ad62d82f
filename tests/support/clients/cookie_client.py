"""Send requests to the gateway's [web] port like a browser, with a session cookie and the web app's origin."""

from __future__ import annotations

import io
import json
import socket
from typing import TYPE_CHECKING, Any, NamedTuple

import requests

from support.processes.program import HOST

if TYPE_CHECKING:
    from typing import IO

    from support.clients.grpc_user import GrpcUser

CALL_S = 60.0


class ThumbnailRecord(NamedTuple):
    """One record in a batch thumbnail response."""

    name: str
    content: bytes
    error: str
    is_final: bool


def next_thumbnail(body: IO[bytes]) -> ThumbnailRecord | None:
    line = body.readline()
    if not line:
        return None
    head = json.loads(line)
    return ThumbnailRecord(head["id"], body.read(head["length"]), head.get("error", ""), head.get("final", False))


class CookieClient(requests.Session):
    """A signed-in user's browser. URLs are relative to the server's address, as in `get("/files/...")`."""

    def __init__(self, user: GrpcUser, port: int | None = None) -> None:
        super().__init__()
        self.cluster = user.cluster
        self.port = port or int(str(user.cluster.settings["web_port"]))
        self.address = f"http://{HOST}:{self.port}"
        self.trust_env = False
        self.headers["Origin"] = self.address
        self.sign_in(user)

    def sign_in(self, user: GrpcUser) -> None:
        self.cookies.set(f"cloudgrpc-{self.port}", user.token)

    def request(self, method: str | bytes, url: str | bytes, *arguments: Any, **options: Any) -> requests.Response:
        options.setdefault("timeout", CALL_S)
        return super().request(method, f"{self.address}{url!s}", *arguments, **options)

    def upload(self, name: str, content: bytes, parent: str = "", **parameters: str | int) -> Any:
        """Upload a small file and return the JSON response. Raise an error if the upload is rejected."""
        response = self.put("/files", params={"name": name, "parent": parent, **parameters}, data=content)
        response.raise_for_status()
        return response.json()

    def thumbnails(self, *names: str) -> dict[str, ThumbnailRecord]:
        """Fetch thumbnails in one request. Each name is a file ID, optionally followed by a dot and a version."""
        response = self.get("/thumbnails", params={"id": names})
        response.raise_for_status()
        body = io.BytesIO(response.content)
        return {thumbnail.name: thumbnail for thumbnail in iter(lambda: next_thumbnail(body), None)}

    def connect(self, head: str, *, receive_buffer: int | None = None) -> socket.socket:
        """Open a new connection, send the request line and headers, and return the socket.

        `head`: the request line and headers, except for those that every request needs. `receive_buffer`: the buffer
        size in bytes; a reader with a small buffer stalls sooner.
        """
        sock = socket.socket()
        if receive_buffer is not None:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        sock.settimeout(CALL_S)
        sock.connect((HOST, self.port))
        cookie = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        common = f"Host: {HOST}:{self.port}\r\nOrigin: {self.address}\r\nCookie: {cookie}"
        sock.sendall(f"{head}\r\n{common}\r\n\r\n".encode())
        return sock
