"""Report failed TLS handshakes, which gRPC's C core only writes to standard error.

cli.py sets GRPC_TRACE=handshaker before gRPC is imported, so gRPC prints the peer's address and the reason for each
failed handshake. This module filters those lines out of standard error and reports them in plain language. All other
lines are passed through. Python's own output to standard error, such as logging, bypasses this module.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import re
import sys
import threading
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.peers import identify_visitor
from cloudgrpc.errors import HandshakeRefused
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.core.nodes.peers import PeerInfo

log = logging.getLogger(__name__)

TRACE = "handshaker"
# Placeholder for the method name in rejected-call events, since a failed handshake has no method.
METHOD = "TLS handshake"

# Minimum time between reports of the same failure.
REPORT_INTERVAL_S = 60.0

MAX_REPORTED = 10_000
MESSAGE_START = re.compile(rb"[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ (?P<file>[\w.]+):\d+\] ")
# Matches the multi-line message about a client that failed its handshake with this server. Failed outgoing connections
# don't match; they're reported where the call fails.
FAILED_HANDSHAKE = re.compile(
    rb"CallNextHandshakerLocked: error=(?P<why>.*SSL_ERROR_SSL.*?)\n.*endpoint_local_address=\w+:(?P<local>[^,}]+)"
    rb".*endpoint_peer_address=(?P<peer>[^,}]+).*grpc\.internal\.server_credentials.*\}\n\Z",
    re.DOTALL,
)
# Matches a message's continuation lines. Any other line isn't part of the message.
CONTINUATION_LINE = re.compile(rb"=== Source Location Trace|src/core/| shutdown=|\r?\n\Z")
TRACE_SOURCE_FILES = {b"handshaker.cc", b"channel_trace.h", b"trace.cc", b"ssl_transport_security.cc"}
# Substrings of BoringSSL's error messages, with the reason to report for each. The first match wins.
REASONS = (
    ("PEER_DID_NOT_RETURN_A_CERTIFICATE", "the client didn't present a certificate"),
    ("certificate has expired", "the client's certificate has expired"),
    ("certificate is not yet valid", "the client's certificate isn't valid yet; check the clocks on both machines"),
    ("CERTIFICATE_VERIFY_FAILED", "the client's certificate isn't signed by this cluster's certificate authority"),
    ("WRONG_VERSION_NUMBER", "the client used plaintext, but this port accepts only TLS"),
    ("HTTP_REQUEST", "the client used plaintext, but this port accepts only TLS"),
    ("UNSUPPORTED_PROTOCOL", "the client only supports an older TLS version"),
    ("ALERT_CERTIFICATE_EXPIRED", "the client reported that this machine's certificate has expired"),
    ("ALERT", "the client rejected this machine's certificate"),
    # This is how the rejection appears when the client uses OpenSSL with TLS 1.3.
    ("BAD_PACKET_LENGTH", "the client rejected this machine's certificate"),
)
OPENSSL_CODE = re.compile(r"OPENSSL_internal:(\w+)")


@dataclass(frozen=True)
class FailedHandshake:
    """A failed TLS handshake.

    `peer` is the client's address in gRPC's format, such as ipv4:127.0.0.1:40000. `port` is the port it connected to.
    """

    peer: str
    port: int
    reason: str

    @property
    def visitor(self) -> PeerInfo:
        return identify_visitor(self.peer)

    def error(self, component: str) -> HandshakeRefused:
        """Log the failure and return it as an error. `component` names the component the client connected to."""
        error = HandshakeRefused(peer=self.visitor.host, place=f"{component} (port {self.port})", reason=self.reason)
        log.warning("%s", error)
        return error


@contextlib.contextmanager
def watch_handshakes(report: Callable[[FailedHandshake], None]) -> Iterator[None]:
    """Call `report`, in the current event loop, for each handshake that fails within this context."""
    # If standard error is closed (as with 2>&-), there's nothing to read, and descriptor 2 could be any other file.
    if TRACE not in os.environ.get("GRPC_TRACE", "") or sys.stderr is None:
        yield
        return
    loop = asyncio.get_running_loop()

    def report_in_loop(failed: FailedHandshake) -> None:
        # The event loop may already be closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(report, failed)

    failure_log = TlsFailureLog(report_in_loop)
    try:
        yield
    finally:
        failure_log.close()


class TlsFailureLog:
    """Redirect standard error to a pipe, and read gRPC's output from it.

    Create this object before the first connection. It calls `report` from a separate thread.
    """

    def __init__(self, report: Callable[[FailedHandshake], None]) -> None:
        self._report = report
        self._reported_at: dict[tuple[str, int, str], float] = {}
        self._record = b""
        self._is_from_grpc = False
        sys.stderr.flush()
        self._direct = os.dup(2)
        source, sink = os.pipe()
        os.dup2(sink, 2)
        os.close(sink)
        self._stderr = sys.stderr
        sys.stderr = os.fdopen(os.dup(self._direct), "w", 1, errors="backslashreplace")
        _redirect_log_handlers(self._stderr, sys.stderr)
        self._reader = threading.Thread(target=self._read, args=(source,), name="handshakes", daemon=True)
        self._reader.start()

    def close(self) -> None:
        """Report any remaining failed handshakes, and restore standard error."""
        # This closes the pipe's last write end, which makes the reader thread exit.
        os.dup2(self._direct, 2)
        self._reader.join(1)
        _redirect_log_handlers(sys.stderr, self._stderr)
        sys.stderr.close()
        sys.stderr = self._stderr
        os.close(self._direct)

    def _read(self, source: int) -> None:
        with os.fdopen(source, "rb") as lines:
            for line in lines:
                try:
                    self._read_line(line)
                except Exception:
                    log.exception("couldn't parse gRPC's output")

    def _read_line(self, line: bytes) -> None:
        """Buffer a line if it's part of gRPC's handshake trace, or else write it to the real standard error.

        A gRPC message spans several lines. It's reported as soon as the buffered lines describe a failed handshake.
        """
        header = MESSAGE_START.match(line)
        if header:
            self._record = b""
            self._is_from_grpc = header["file"] in TRACE_SOURCE_FILES
        if not self._is_from_grpc or not (header or CONTINUATION_LINE.match(line)):
            with contextlib.suppress(OSError):
                os.write(self._direct, line)
            return
        self._record += line
        failed = FAILED_HANDSHAKE.search(self._record)
        if failed:
            self._record = b""
            port = int(failed["local"].rpartition(b":")[2])
            self._report_once(FailedHandshake(failed["peer"].decode(), port, describe_error(failed["why"].decode())))

    def _report_once(self, failed: FailedHandshake) -> None:
        """Report a failure, unless one with the same host, port and reason was reported within `REPORT_INTERVAL_S`."""
        key = (failed.peer.rpartition(":")[0], failed.port, failed.reason)
        now = clock.monotonic()
        if now - self._reported_at.get(key, -REPORT_INTERVAL_S) < REPORT_INTERVAL_S:
            return
        if len(self._reported_at) >= MAX_REPORTED:
            self._reported_at.clear()
        self._reported_at[key] = now
        self._report(failed)


def describe_error(error: str) -> str:
    """Turn gRPC's error text for a failed handshake into a plain-language reason."""
    for substring, reason in REASONS:
        if substring in error:
            return reason
    code = OPENSSL_CODE.search(error)
    return code[1].replace("_", " ").lower() if code else error[:100]


def _redirect_log_handlers(old: object, new: object) -> None:
    for handler in logging.getLogger().handlers:
        if isinstance(handler, logging.StreamHandler) and handler.stream is old:
            handler.setStream(new)
