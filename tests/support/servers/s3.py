"""Run moto's S3 server on this machine, behind a proxy that fails, throttles and delays requests on demand."""

from __future__ import annotations

import http.client
import math
import re
import secrets
import socket
import subprocess
import sys
import threading
import time
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING, Any

from cloudgrpc.config import Store
from cloudgrpc.node.stores.bucket import Bucket
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Iterator

BUCKET = "drive"
SECRET = "the-secret-of-the-test-store"
CODES = {403: "AccessDenied", 404: "NoSuchBucket", 500: "InternalError", 503: "SlowDown"}
HANG_UP = -1
LISTS = "list-type"

# The S3 app alone starts much faster than all of moto. It runs in a single thread, because moto's conditional writes
# aren't atomic.
SERVE = """
import logging, sys
from moto.moto_server.werkzeug_app import create_backend_app
from werkzeug.serving import make_server
logging.getLogger("werkzeug").setLevel(logging.ERROR)
make_server("127.0.0.1", 0, create_backend_app("s3"), fd=int(sys.argv[1])).serve_forever()
"""


@dataclass
class S3Fault:
    """A fault to inject into requests whose request line matches `pattern`."""

    pattern: str
    status: int = 0  # status to return instead of the server's response, or HANG_UP
    delay_s: float = 0
    is_applied: bool = False  # forward the request even if `status` is set
    without: str = ""  # pattern to remove from the path and query
    times: float = math.inf
    seen: int = 0


class S3Server(ThreadingHTTPServer):
    """The fault-injecting proxy, with the moto server behind it."""

    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Forwarder)
        self._faults: list[S3Fault] = []
        self._counting = threading.Lock()
        with socket.create_server((HOST, 0), backlog=256) as listener:
            self._moto_port = listener.getsockname()[1]
            # Use small listing pages, so that even a few chunks need pagination.
            command = ["env", "MOTO_S3_DEFAULT_MAX_KEYS=20", sys.executable, "-c", SERVE, str(listener.fileno())]
            self._moto = subprocess.Popen(command, pass_fds=[listener.fileno()], stdin=subprocess.DEVNULL)
        assert self.forward("PUT", f"/{BUCKET}")[0] == 200
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()
        self._moto.kill()
        self._moto.wait()

    def new_url(self) -> str:
        return f"s3://{BUCKET}/{secrets.token_hex(6)}"

    def settings(self, **overrides: Any) -> dict[str, Any]:
        """Return the [store] settings. Without an endpoint and credentials, the client would contact Amazon."""
        return {"endpoint": f"http://{HOST}:{self.server_port}", "key_id": "test", "secret": SECRET, **overrides}

    def bucket(self, url: str, **overrides: Any) -> Bucket:
        return Bucket(url, Store(**self.settings(**overrides)))

    def node_arguments(self, url: str, **overrides: Any) -> dict[str, Any]:
        """Return the `LocalCluster.start_node` arguments for a node that uses this server."""
        settings = {f"store_{key}": value for key, value in self.settings(**overrides).items()}
        return {"more_words": ["--store", url], **settings}

    def objects(self, url: str) -> dict[str, bytes]:
        """Return the objects under a prefix, by relative key. Injected faults don't apply."""
        prefix = url.removeprefix(f"s3://{BUCKET}/")
        listed = self.forward("GET", f"/{BUCKET}?list-type=2&max-keys=1000000&prefix={prefix}/")[2].decode()
        keys = re.findall(f"<Key>{prefix}/(.*?)</Key>", listed)
        return {key: self.forward("GET", f"/{BUCKET}/{prefix}/{key}")[2] for key in keys}

    def write(self, url: str, key: str, data: bytes) -> None:
        assert self.forward("PUT", f"{url.removeprefix('s3:/')}/{key}", data)[0] == 200

    @contextmanager
    def failing(self, pattern: str = "", status: int = 0, **more: Any) -> Iterator[S3Fault]:
        fault = S3Fault(pattern, status, **more)
        self._faults.append(fault)
        try:
            yield fault
        finally:
            self._faults.remove(fault)

    def match_fault(self, request_line: str) -> S3Fault:
        with self._counting:
            for fault in self._faults:
                if re.search(fault.pattern, request_line):
                    fault.seen += 1
                    if fault.seen <= fault.times:
                        return fault
        return S3Fault("")

    def forward(
        self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None
    ) -> tuple[int, dict[str, str], bytes]:
        with closing(http.client.HTTPConnection(HOST, self._moto_port, timeout=100)) as connection:
            # moto requires a signature, but doesn't verify it.
            connection.request(method, path, body, headers or {"Authorization": "AWS test:unverified"})
            response = connection.getresponse()
            return response.status, dict(response.getheaders()), response.read()


class _Forwarder(BaseHTTPRequestHandler):
    server: S3Server

    def do_GET(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:  # the client was killed
            return
        fault = self.server.match_fault(self.requestline)
        time.sleep(fault.delay_s)
        if fault.is_applied or not fault.status:
            response = self.server.forward(self.command, re.sub(fault.without, "", self.path), body, dict(self.headers))
        if not fault.status:
            self._respond(*response)
        elif fault.status != HANG_UP:
            error = f"<Error><Code>{CODES.get(fault.status, 'Error')}</Code></Error>".encode()
            self._respond(fault.status, {"Content-Length": str(len(error))}, error)

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET  # noqa: N815

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def _respond(self, status: int, headers: dict[str, str], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)
