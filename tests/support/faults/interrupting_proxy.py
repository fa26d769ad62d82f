"""An HTTP proxy that loses uploads before they reach the gateway, as a real one does while the gateway restarts."""

from __future__ import annotations

import threading
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING, Self

from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable


class InterruptingProxy(ThreadingHTTPServer):
    def __init__(self, gateway_port: int) -> None:
        super().__init__((HOST, 0), _Handler)
        self.gateway_port = gateway_port
        self.origin = f"http://{HOST}:{self.server_port}"
        self.lost_uploads: set[str] = set()
        # Requests are handled one at a time, so that none meets a stopped gateway by chance.
        self.lock = threading.Lock()
        self._interruption: Callable[[], None] | None = None

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def interrupt_uploads(self, interruption: Callable[[], None]) -> None:
        """Fail the next upload to each path, and call `interruption` during the first."""
        self._interruption = interruption

    def lose_upload(self, path: str) -> bool:
        if self._interruption is None or path in self.lost_uploads:
            return False
        if not self.lost_uploads:
            self._interruption()
        self.lost_uploads.add(path)
        return True


class _Handler(BaseHTTPRequestHandler):
    server: InterruptingProxy

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock, closing(HTTPConnection(HOST, self.server.gateway_port)) as gateway:
            if self.command == "PUT" and body and self.server.lose_upload(self.path):
                self.send_error(HTTPStatus.BAD_GATEWAY)
                return
            gateway.request(self.command, self.path, body, dict(self.headers))
            response = gateway.getresponse()
            content = response.read()
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() != "transfer-encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = do_PROPFIND = do_PROPPATCH = do_MKCOL = forward  # noqa: N815
