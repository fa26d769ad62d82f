"""Load certificates into Python's own TLS, for what does not use gRPC's."""

from __future__ import annotations

import contextlib
import os
import ssl
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.network.rpc import Tls


def load_certificate(context: ssl.SSLContext, tls: Tls) -> None:
    """Let a context present this certificate.

    Python reads a key only from a file. A pipe keeps it off the disk, even if this process is killed.
    """
    with _piped(tls.certificate) as certificate, _piped(tls.key) as key:
        context.load_cert_chain(certificate, key)


def server_context(source: Callable[[], Tls]) -> ssl.SSLContext:
    """Return a context for a server that asks `source` at every new connection which certificate to present.

    Certificates change while a server runs. Open connections keep those that they began with.
    """
    current = source()
    context = _context_of(current)

    def choose(connection: ssl.SSLObject | ssl.SSLSocket, _name: str | None, _context: ssl.SSLContext) -> None:
        nonlocal current, context
        tls = source()
        if tls != current:
            current = tls
            context = _context_of(tls)
        connection.context = context

    entrance = _context_of(current)
    # Python calls this at every handshake, even if the client names no host.
    entrance.sni_callback = choose
    return entrance


def _context_of(tls: Tls) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(["http/1.1"])
    load_certificate(context, tls)
    return context


@contextlib.contextmanager
def _piped(content: bytes) -> Iterator[str]:
    """Yield the name of a file that can be read once. `content` must fit into a pipe."""
    source, sink = os.pipe()
    try:
        with os.fdopen(sink, "wb") as file:
            file.write(content)
        yield f"/dev/fd/{source}"
    finally:
        os.close(source)
