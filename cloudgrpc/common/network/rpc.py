"""Shared gRPC configuration: message sizes, timeouts, TLS, memory settings and error encoding.

An error is sent as a gRPC status and message, with its code in the `cloudgrpc-error` trailing metadata.
"""

from __future__ import annotations

import contextlib
import errno
import ipaddress
import json
import re
import socket
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.errors import (
    CATALOGUE,
    AddressUnusable,
    CallTooSlow,
    CloudError,
    GatewayUnreachable,
    GrpcNotForwarded,
    HttpInPlaintext,
    Internal,
    Overloaded,
    PlaintextCall,
    PlaintextRefused,
    PortInUse,
    TooMany,
)

if TYPE_CHECKING:
    from collections.abc import Callable

ERROR_KEY = "cloudgrpc-error"
CLIENT_KEY = "cloudgrpc-client"
# Key in the trailing metadata of a successful response to the shell or the library.
VERSION_KEY = "cloudgrpc-version"

# Metadata key for the error's `facts`, as JSON.
FACTS_KEY = "cloudgrpc-facts"

# Longer facts are truncated, because trailing metadata is limited to 8 KiB.
FACT_BYTES = 260

# Metadata key for the number of seconds the client must wait before retrying.
WAIT_KEY = "cloudgrpc-retry-after"

# Key in an event stream's initial metadata. The stream sends every event after the one with this ID.
EVENT_KEY = "cloudgrpc-event-id"

SECRET_KEY = "cloudgrpc-cluster-secret"  # noqa: S105 - the name of a metadata key, not a secret
# Metadata key for the node a request is addressed to, since a different node may have taken over its port. For a
# tunnel, it identifies the node that opens the tunnel.
NODE_KEY = "cloudgrpc-node"

# The amount of file data per message to a client. At 64 KiB, a download would use three times as much CPU time.
PIECE_BYTES = 1 << 20

# The maximum message size according to the API documentation.
MESSAGE_BYTES = 4 << 20

# Headroom on top of that limit, because a 4 MiB chunk is sent together with its ID and checksum.
MESSAGE_SLACK = 64 << 10

# Limits for UploadFiles and DownloadFiles: file count, total size and size per file. Even with its encrypted copies, a
# batch needs no more memory than one chunk.
BATCH_FILES = 64
BATCH_BYTES = 2 << 20
SMALL_FILE_BYTES = 256 << 10

# The maximum size of an error message. It can triple on the wire, because every byte may be escaped.
WORDS_BYTES = 2_000

# The last two options save memory. Without them, eight parallel uploads increased the gateway's memory use by 400-600
# MiB.
OPTIONS: list[tuple[str, int]] = [
    ("grpc.max_receive_message_length", MESSAGE_BYTES + MESSAGE_SLACK),
    ("grpc.max_send_message_length", MESSAGE_BYTES + MESSAGE_SLACK),
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 1 << 20),
]

# The interval between a client's keepalive pings while a call is idle.
PING_S = 30.0


def build_client_keepalive(ping_s: float = PING_S) -> list[tuple[str, int]]:
    """Return the options that let a client detect a dead server during a call with no deadline."""
    return [
        ("grpc.keepalive_time_ms", int(ping_s * 1000)),
        ("grpc.keepalive_timeout_ms", 15_000),
        # 0 allows unlimited pings, however long the call is idle.
        ("grpc.http2.max_pings_without_data", 0),
    ]


def build_server_keepalive(ping_s: float = PING_S) -> list[tuple[str, int]]:
    """Return the options that let a server accept keepalive pings and detect dead clients."""
    return [
        ("grpc.keepalive_time_ms", int(2 * ping_s * 1000)),
        # By default, gRPC allows one ping every 5 minutes and disconnects after two excess pings. The margin allows for
        # delayed pings.
        ("grpc.http2.min_ping_interval_without_data_ms", int(ping_s * 1000 / 3)),
        ("grpc.http2.max_pings_without_data", 0),
        # A paused client keeps pinging for a download that the server has already finished sending.
        ("grpc.keepalive_permit_without_calls", 1),
    ]


# SO_REUSEPORT is off, because it would let two servers share a port by accident.
SERVER_OPTIONS = [*OPTIONS, ("grpc.so_reuseport", 0), *build_server_keepalive()]
# Certificates are only verified when a connection is opened, so servers close intra-cluster connections at this age.
# This ensures that a revoked certificate or a replaced CA soon stops working. In-flight calls are allowed to finish.
CONNECTION_S = 300.0


def cluster_options(connection_s: float = CONNECTION_S) -> list[tuple[str, int]]:
    """Return the options for a gRPC server that requires a certificate from every client."""
    return [*SERVER_OPTIONS, ("grpc.max_connection_age_ms", int(connection_s * 1000))]


CHANNEL_OPTIONS = [
    *OPTIONS,
    ("grpc.initial_reconnect_backoff_ms", 200),
    # gRPC also uses this value as the timeout for each connection attempt. At 200 ms, a busy or distant server would be
    # unreachable.
    ("grpc.min_reconnect_backoff_ms", 5_000),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # Ignore any HTTP proxy that is configured in the environment.
    ("grpc.enable_http_proxy", 0),
]
# Options for channels within the cluster. On a saturated 0.5 Mbit/s connection, a handshake takes 4 s, plus another 3 s
# if a packet is lost.
CLUSTER_CHANNEL_OPTIONS = [*(dict(CHANNEL_OPTIONS) | {"grpc.min_reconnect_backoff_ms": 15_000}).items()]

_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3
_M_ARENA_MAX = -8


@dataclass(frozen=True)
class Tls:
    """The key, certificate and trusted CAs for one side of a connection, in PEM format.

    `key` and `certificate` are b"" for a client with no certificate. `roots` is b"" to use the system's CAs.
    """

    key: bytes = field(repr=False)
    certificate: bytes
    roots: bytes


def tune_allocator() -> None:
    """Make glibc keep large freed buffers instead of returning them to the OS.

    Otherwise it would map and unmap memory for every 4 MiB chunk, and the page faults would use a lot of CPU time.
    """
    if sys.platform != "linux":
        return
    import ctypes

    libc = ctypes.CDLL(None)
    if hasattr(libc, "mallopt"):
        libc.mallopt(_M_MMAP_THRESHOLD, 32 << 20)
        libc.mallopt(_M_TRIM_THRESHOLD, 512 << 20)
        libc.mallopt(_M_ARENA_MAX, 2)


def is_loopback(host: str) -> bool:
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return False


def are_loopback(listed: str) -> bool:
    return all(is_loopback(entry.rpartition(":")[0]) for entry in split_addresses(listed))


def check_listen(host: str, allow_plaintext: bool) -> None:
    """Reject a plaintext listener on a non-loopback host, unless the settings allow it.

    Raises: PlaintextRefused.
    """
    if not allow_plaintext and not is_loopback(host):
        raise PlaintextRefused(host=host)


def check_http(host: str, allow_plaintext: bool) -> None:
    """Reject plain HTTP on a non-loopback host, unless the settings allow it.

    Raises: HttpInPlaintext.
    """
    if not allow_plaintext and not is_loopback(host):
        raise HttpInPlaintext(host=host)


def check_call(address: str, allow_plaintext: bool) -> None:
    """Reject a plaintext call to another machine, unless the settings allow it.

    `address` has the format that `split_addresses` accepts.

    Raises: PlaintextCall.
    """
    if not allow_plaintext and not are_loopback(address):
        raise PlaintextCall(address=address)


def listen(
    server: grpc.aio.Server, host: str, port: int, flag: str, credentials: grpc.ServerCredentials | None = None
) -> int:
    """Bind the server to an address and return the port. Use plaintext if there are no credentials.

    Pass 0 as `port` to use any free port. `flag` is the option that sets the port, for use in error messages.

    Raises: PortInUse, AddressUnusable.
    """
    check_port(host, port, flag)
    try:
        if credentials is None:
            return server.add_insecure_port(address(host, port))
        return server.add_secure_port(address(host, port), credentials)
    except RuntimeError as error:
        # Another program took the port after `check_port` ran.
        raise PortInUse(port=port, host=host, flag=flag) from error


def server_credentials(source: Callable[[], Tls], *, demand: bool) -> grpc.ServerCredentials:
    """Return server credentials that can be rotated while the server is running.

    `source` returns the server's key, certificate and trusted CAs, and is called for every new connection. Existing
    connections keep their original credentials.

    If `demand` is true, clients must present a certificate from one of the trusted CAs.
    """
    current = source()

    def refresh() -> grpc.ServerCertificateConfiguration | None:
        """Return the new configuration, or None to keep the current one.

        gRPC calls this function before every handshake, in a separate thread.
        """
        nonlocal current
        tls = source()
        if tls == current:
            return None
        current = tls
        return _build_certificate_config(tls, demand)

    # gRPC allows `refresh` to return None, but its type stubs don't.
    return grpc.dynamic_ssl_server_credentials(_build_certificate_config(current, demand), refresh, demand)  # type: ignore[arg-type]


def _build_certificate_config(tls: Tls, requires_client_cert: bool) -> grpc.ServerCertificateConfiguration:
    return grpc.ssl_server_certificate_configuration(
        [(tls.key, tls.certificate)], tls.roots if requires_client_cert else None
    )


def channel_credentials(tls: Tls) -> grpc.ChannelCredentials:
    return grpc.ssl_channel_credentials(read_roots(tls), tls.key or None, tls.certificate or None)


def read_roots(tls: Tls) -> bytes:
    """Return the CAs that a channel trusts."""
    if tls.roots:
        return tls.roots
    # Imported lazily, because it slows down every start.
    from cloudgrpc.common.network import system_cas

    return Path(system_cas.find_ca_file()).read_bytes()


def as_named(host: str) -> tuple[str, str]:
    """Return the channel option that verifies the server's certificate against `host`, not the address."""
    return ("grpc.ssl_target_name_override", host)


def check_port(host: str, port: int, flag: str) -> None:
    """Check that a server can listen on this address, since gRPC's own error doesn't say why it can't.

    `flag` is the option that sets the port, for use in error messages.

    Raises: PortInUse, AddressUnusable.
    """
    try:
        family, kind, protocol, _, target = socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM)[0]
        with socket.socket(family, kind, protocol) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(target)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise PortInUse(port=port, host=host, flag=flag) from error
        raise AddressUnusable(host=host, port=port, reason=error.strerror or error) from error


def address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host and not host.startswith("[") else f"{host}:{port}"


def split_addresses(listed: str) -> list[str]:
    """Split a comma-separated list of one or more HOST:PORT addresses."""
    return list(dict.fromkeys(entry.strip() for entry in listed.split(",")))


def places(listed: str) -> list[tuple[str, int]]:
    """Parse a comma-separated list of addresses into (host, port) pairs."""
    return [(host, int(port)) for host, _, port in (entry.rpartition(":") for entry in split_addresses(listed))]


def status_of(error: CloudError) -> grpc.StatusCode:
    return grpc.StatusCode[error.status]


def trailers_of(error: CloudError) -> tuple[tuple[str, str], ...]:
    retry_after = ((WAIT_KEY, str(error.facts["seconds"])),) if isinstance(error, TooMany | Overloaded) else ()
    return ((ERROR_KEY, error.code), (FACTS_KEY, encode_facts(error)), *retry_after)


def encode_facts(error: CloudError) -> str:
    """Encode an error's facts as JSON for the trailing metadata.

    Long strings are truncated, and other long values are dropped.
    """
    facts = error.facts
    for name in [name for name, fact in facts.items() if len(json.dumps(fact)) > FACT_BYTES]:
        if isinstance(fact := facts.pop(name), str):
            # Only 20 characters are guaranteed to fit, because an escaped character takes up to 12 bytes.
            facts[name] = fact[:20] + "…"
    return json.dumps(facts)


def short(message: str) -> str:
    """Truncate an error message to `WORDS_BYTES`.

    A message may echo long input from the client. If the trailing metadata exceeds 8 KiB, all the client sees is a
    broken connection.
    """
    encoded = message.encode(errors="replace")
    return message if len(encoded) <= WORDS_BYTES else encoded[:WORDS_BYTES].decode(errors="ignore") + " …"


# gRPC's message for a response that came from a web server instead of a gRPC server.
HTTP_STATUS_PATTERN = re.compile(r"Received http2 header with status: ([0-9]{3})")


def get_effective_status(failure: grpc.Call | grpc.aio.AioRpcError) -> grpc.StatusCode:
    """Return a failed call's status, mapping a server shutdown or corrupt TLS record to UNAVAILABLE."""
    status = failure.code()
    details = failure.details() or ""
    # If we cancelled the call ourselves, the details are different.
    is_dropped = status is grpc.StatusCode.CANCELLED and details == "CANCELLED"
    is_damaged = status is grpc.StatusCode.UNKNOWN and details.startswith("Stream removed")
    return grpc.StatusCode.UNAVAILABLE if is_dropped or is_damaged else status


def error_of(failure: grpc.Call | grpc.aio.AioRpcError, peer: str) -> CloudError:
    """Convert a failed gRPC call to the error that the server sent.

    If the server didn't send one, fall back to GatewayUnreachable or CallTooSlow, which refer to the server as `peer`.
    """
    status = get_effective_status(failure)
    details: str = failure.details() or ""
    trailers = {key: str(value) for key, value in failure.trailing_metadata() or ()}
    code = trailers.get(ERROR_KEY, "")
    if code not in CATALOGUE and status is grpc.StatusCode.UNAVAILABLE:
        return GatewayUnreachable(address=peer)
    if code not in CATALOGUE and status is grpc.StatusCode.DEADLINE_EXCEEDED:
        return CallTooSlow(peer=peer)
    if code not in CATALOGUE and (http_status := HTTP_STATUS_PATTERN.search(details)):
        return GrpcNotForwarded(address=peer, reason=f"HTTP status {http_status[1]}")
    return reported_error(code, status.name, details, peer, trailers.get(FACTS_KEY, ""))


def reported_error(code: str, status: str, message: str, peer: str, facts: str = "") -> CloudError:
    """Build the error that has this code.

    If this version doesn't know the code, return an error with the same gRPC status. `facts` is a JSON object, or ""
    if there are none.
    """
    if code in CATALOGUE:
        with contextlib.suppress(ValueError, AttributeError):
            return CATALOGUE[code].with_message(message, json.loads(facts))
        return CATALOGUE[code].with_message(message)
    for error_class in CATALOGUE.values():
        if error_class.status == status:
            return error_class.with_message(message)
    return Internal.with_message(f"{peer} returned {status}: {message}")
