"""Measure what this machine does without CloudGrpc: curl fetches a plain file, and the disk takes flushed files."""

from __future__ import annotations

import os
import shutil
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import TYPE_CHECKING

from cloudgrpc.chunks.durable import NewFile, Os, write_durably
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from support.program import HOST, free_port
from support.tls_cluster import TlsCluster

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.cluster import Cluster

WRITERS = 4  # the nodes, too, write several chunks at once


@dataclass(frozen=True)
class FileServer:
    curl_words: list[str]

    def fetch_s(self, target: Path) -> float:
        started = time.perf_counter()
        command = ["curl", "-q", "-fsS", "--noproxy", "*", "-o", str(target), *self.curl_words]
        subprocess.run(command, check=True)
        return time.perf_counter() - started


def flushed_write_s(folder: Path, size: int) -> float:
    """Return how long it takes to write `size` bytes in flushed files, with the system calls that a node uses."""
    data = os.urandom(CHUNK_BYTES)
    files = [NewFile(folder / f"{number}.new", folder / str(number), [data]) for number in range(size // CHUNK_BYTES)]
    started = time.perf_counter()
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda file: write_durably(Os(), file), files))
    return time.perf_counter() - started


def server_name() -> str:
    return "nginx" if shutil.which("nginx") else "http.server"


@contextmanager
def serving(file: Path, cluster: Cluster) -> Iterator[FileServer]:
    """Serve a file on this machine, with the gateway's certificate if the cluster has one."""
    port, pem = free_port(), None
    words = [f"http://{HOST}:{port}/{file.name}"]
    if isinstance(cluster, TlsCluster):
        pem, tls = cluster.folder / "peer.pem", cluster.tls_of()
        pem.write_bytes(tls.key + tls.certificate)
        words = ["--cacert", str(cluster.ca), f"https://{HOST}:{port}/{file.name}"]
    with _nginx(file, port, pem, cluster.folder) if server_name() == "nginx" else _http_server(file, port, pem):
        cluster.wait(lambda: _listens(port), what=f"{server_name()} listening")
        yield FileServer(words)


@contextmanager
def _nginx(file: Path, port: int, pem: Path | None, folder: Path) -> Iterator[None]:
    tls = f' ssl; ssl_certificate "{pem}"; ssl_certificate_key "{pem}"' if pem else ""
    temporary = "".join(
        f"{kind}_temp_path nginx-tmp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    (folder / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\n"
        f"http {{ access_log off; sendfile on; {temporary}\n"
        f'server {{ listen {HOST}:{port}{tls}; root "{file.parent}"; }} }}\n'
    )
    command = ["nginx", "-p", str(folder), "-c", "nginx.conf"]
    with subprocess.Popen(command) as server:
        try:
            yield
        finally:
            server.kill()


@contextmanager
def _http_server(file: Path, port: int, pem: Path | None) -> Iterator[None]:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(200)
            self.send_header("Content-Length", str(file.stat().st_size))
            self.end_headers()
            with file.open("rb") as content:
                if pem:
                    shutil.copyfileobj(content, self.wfile)
                else:
                    self.connection.sendfile(content)

    with HTTPServer((HOST, port), Handler) as server:
        if pem:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pem)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return not probe.connect_ex((HOST, port))
