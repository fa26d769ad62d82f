"""Load certificates into Python's `ssl` contexts, for connections that don't use gRPC's TLS."""

from __future__ import annotations

import contextlib
import os
import ssl
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.common.network.rpc import Tls


def load_certificate(context: ssl.SSLContext, tls: Tls) -> None:
    """Load the certificate and key into an SSL context.

    Python can only read a key from a file. Using a pipe keeps the key off the disk, even if this process is killed.
    """
    with _as_pipe_file(tls.certificate) as certificate, _as_pipe_file(tls.key) as key:
        context.load_cert_chain(certificate, key)


def create_server_context(source: Callable[[], Tls]) -> ssl.SSLContext:
    """Return a server context that gets its certificate from `source` for each new connection.

    Certificates can be rotated while the server is running. Existing connections keep their original certificate.
    """
    current = source()
    context = _build_context(current)

    def choose(connection: ssl.SSLObject | ssl.SSLSocket, _name: str | None, _context: ssl.SSLContext) -> None:
        nonlocal current, context
        tls = source()
        if tls != current:
            current = tls
            context = _build_context(tls)
        connection.context = context

    listener_context = _build_context(current)
    # Python calls this on every handshake, even if the client doesn't send a hostname.
    listener_context.sni_callback = choose
    return listener_context


def _build_context(tls: Tls) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(["http/1.1"])
    load_certificate(context, tls)
    return context


@contextlib.contextmanager
def _as_pipe_file(content: bytes) -> Iterator[str]:
    """Yield the path of a file that can be read only once. `content` must fit in a pipe's buffer."""
    read_fd, write_fd = os.pipe()
    try:
        with os.fdopen(write_fd, "wb") as file:
            file.write(content)
        yield f"/dev/fd/{read_fd}"
    finally:
        os.close(read_fd)
