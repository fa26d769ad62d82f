"""Send requests to the gateway's [web] port like a browser, with a session cookie and the web app's origin."""

from __future__ import annotations

import io
import json
import socket
from typing import TYPE_CHECKING, Any, NamedTuple

import requests

from support.program import HOST

if TYPE_CHECKING:
    from typing import IO

    from support.clients.grpc_user import User

CALL_S = 60.0


class Thumbnail(NamedTuple):
    """One record in a batch thumbnail response."""

    name: str
    content: bytes
    error: str
    is_final: bool


def next_thumbnail(body: IO[bytes]) -> Thumbnail | None:
    line = body.readline()
    if not line:
        return None
    head = json.loads(line)
    return Thumbnail(head["id"], body.read(head["length"]), head.get("error", ""), head.get("final", False))


class Browser(requests.Session):
    """A signed-in user's browser. URLs are relative to the server's address, as in `get("/files/...")`."""

    def __init__(self, user: User, port: int | None = None) -> None:
        super().__init__()
        self.cluster = user.cluster
        self.port = port or int(str(user.cluster.settings["web_port"]))
        self.address = f"http://{HOST}:{self.port}"
        self.trust_env = False
        self.headers["Origin"] = self.address
        self.sign_in(user)

    def sign_in(self, user: User) -> None:
        self.cookies.set(f"cloudgrpc-{self.port}", user.token)

    def request(self, method: str | bytes, url: str | bytes, *arguments: Any, **options: Any) -> requests.Response:
        options.setdefault("timeout", CALL_S)
        return super().request(method, f"{self.address}{url!s}", *arguments, **options)

    def upload(self, name: str, content: bytes, parent: str = "", **parameters: str | int) -> Any:
        """Upload a small file and return the JSON response. Raise an error if the upload is rejected."""
        answer = self.put("/files", params={"name": name, "parent": parent, **parameters}, data=content)
        answer.raise_for_status()
        return answer.json()

    def thumbnails(self, *names: str) -> dict[str, Thumbnail]:
        """Fetch thumbnails in one request. Each name is a file ID, optionally followed by a dot and a version."""
        answer = self.get("/thumbnails", params={"id": names})
        answer.raise_for_status()
        body = io.BytesIO(answer.content)
        return {one.name: one for one in iter(lambda: next_thumbnail(body), None)}

    def connect(self, head: str, *, receive_buffer: int | None = None) -> socket.socket:
        """Open a new connection, send the request line and headers, and return the socket.

        `head`: the request line and headers, except for those that every request needs. `receive_buffer`: the buffer
        size in bytes; a reader with a small buffer stalls sooner.
        """
        line = socket.socket()
        if receive_buffer is not None:
            line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        line.settimeout(CALL_S)
        line.connect((HOST, self.port))
        cookie = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        common = f"Host: {HOST}:{self.port}\r\nOrigin: {self.address}\r\nCookie: {cookie}"
        line.sendall(f"{head}\r\n{common}\r\n\r\n".encode())
        return line
