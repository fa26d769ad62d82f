"""Define what all gRPC connections share: message sizes, timeouts, TLS, memory settings, and how errors are sent.

An error is sent as a gRPC status and message. Its code is in the trailing metadata `cloudgrpc-error`.
"""

from __future__ import annotations

import contextlib
import errno
import ipaddress
import json
import os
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
    HttpInPlaintext,
    Internal,
    InvalidField,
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

# This key of the metadata holds the error's facts as JSON.
FACTS_KEY = "cloudgrpc-facts"

# Longer facts are shortened, because the trailing metadata may have only 8 KiB.
FACT_BYTES = 260

# This key of the metadata holds the seconds until the client may retry.
WAIT_KEY = "cloudgrpc-retry-after"

# This key stands in the first metadata of an event stream. The stream sends all events after the one that it names.
EVENT_KEY = "cloudgrpc-event-id"

SECRET_KEY = "cloudgrpc-cluster-secret"  # noqa: S105 - the name of a metadata key, not a secret
# The node that a call is meant for, since another node may use its port now. In a tunnel, the node that opens it.
NODE_KEY = "cloudgrpc-node"

# File data in one message to a client; with 64 KiB, a download would cost three times the CPU time.
PIECE_BYTES = 1 << 20

# This is the largest message that the API's documentation allows.
MESSAGE_BYTES = 4 << 20

# This is added to the limit, because a chunk of 4 MiB is sent together with its ID and checksum.
MESSAGE_SLACK = 64 << 10

# Limits of UploadFiles and DownloadFiles: the number of files, their total size, and the size of each. With its
# encrypted copies, such a call needs no more memory than one chunk.
BATCH_FILES = 64
BATCH_BYTES = 2 << 20
SMALL_FILE_BYTES = 256 << 10

# This is the longest error message. On the wire it can triple, because each byte may be escaped.
WORDS_BYTES = 2_000

# The last two options save memory. Without them, eight parallel uploads grew the gateway by 400-600 MiB.
OPTIONS: list[tuple[str, int]] = [
    ("grpc.max_receive_message_length", MESSAGE_BYTES + MESSAGE_SLACK),
    ("grpc.max_send_message_length", MESSAGE_BYTES + MESSAGE_SLACK),
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 1 << 20),
]

# During a quiet call, a client's pings are this far apart.
PING_S = 30.0


def client_keepalive(ping_s: float = PING_S) -> list[tuple[str, int]]:
    """Return the options with which a client notices a dead server during a call without a deadline."""
    return [
        ("grpc.keepalive_time_ms", int(ping_s * 1000)),
        ("grpc.keepalive_timeout_ms", 15_000),
        # With 0 there is no limit on pings, however long the call is quiet.
        ("grpc.http2.max_pings_without_data", 0),
    ]


def server_keepalive(ping_s: float = PING_S) -> list[tuple[str, int]]:
    """Return the options with which a server accepts these pings, and notices a dead client."""
    return [
        ("grpc.keepalive_time_ms", int(2 * ping_s * 1000)),
        # By default gRPC allows one ping in 5 minutes, and hangs up after two too many. The margin is for delayed ones.
        ("grpc.http2.min_ping_interval_without_data_ms", int(ping_s * 1000 / 3)),
        ("grpc.http2.max_pings_without_data", 0),
        # A paused client still pings for a download that the server has already sent to its end.
        ("grpc.keepalive_permit_without_calls", 1),
    ]


# SO_REUSEPORT is off, because it would let two servers share a port by accident.
SERVER_OPTIONS = [*OPTIONS, ("grpc.so_reuseport", 0), *server_keepalive()]
# Certificates are checked only when a connection begins. So a server closes connections between the cluster's machines
# after this time. A revoked certificate or a replaced authority then stops working soon. Calls in progress may finish.
CONNECTION_S = 300.0


def cluster_options(connection_s: float = CONNECTION_S) -> list[tuple[str, int]]:
    """Return the options of a gRPC server that requires a certificate from every caller."""
    return [*SERVER_OPTIONS, ("grpc.max_connection_age_ms", int(connection_s * 1000))]


CHANNEL_OPTIONS = [
    *OPTIONS,
    ("grpc.initial_reconnect_backoff_ms", 200),
    # gRPC also uses this value as the timeout of one attempt to connect. With 200 ms, a busy or distant server would
    # never be reached.
    ("grpc.min_reconnect_backoff_ms", 5_000),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # A web proxy in the environment must not be used for gRPC connections.
    ("grpc.enable_http_proxy", 0),
]
# Between the cluster's machines. On a full line of 0.5 Mbit/s a handshake takes 4 s, and 3 s more for a lost packet.
CLUSTER_CHANNEL_OPTIONS = [*(dict(CHANNEL_OPTIONS) | {"grpc.min_reconnect_backoff_ms": 15_000}).items()]
# Files with the authorities that the system trusts, on Debian, Fedora and macOS.
SYSTEM_ROOTS = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem")

_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3
_M_ARENA_MAX = -8


@dataclass(frozen=True)
class Tls:
    """The key and certificate that one side of a connection presents, and the authorities that it trusts, as PEM.

    `key`, `certificate`: b"" for a client without a certificate. `roots`: b"" for the authorities that the system
    trusts.
    """

    key: bytes = field(repr=False)
    certificate: bytes
    roots: bytes


def tune_allocator() -> None:
    """Make glibc keep large buffers in the process instead of returning them to the system.

    Otherwise it would map and unmap memory for every chunk of 4 MiB, and the page faults would take much CPU time.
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
    return all(is_loopback(one.rpartition(":")[0]) for one in addresses(listed))


def check_listen(host: str, allow_plaintext: bool) -> None:
    """Refuse to listen in plaintext for other machines, unless the settings allow it. Raises: PlaintextRefused."""
    if not allow_plaintext and not is_loopback(host):
        raise PlaintextRefused(host=host)


def check_http(host: str, allow_plaintext: bool) -> None:
    """Refuse to serve HTTP to other machines, unless the settings allow it. Raises: HttpInPlaintext."""
    if not allow_plaintext and not is_loopback(host):
        raise HttpInPlaintext(host=host)


def check_call(address: str, allow_plaintext: bool) -> None:
    """Refuse to call another machine in plaintext, unless the settings allow it. `address`: as for `addresses`.

    Raises: PlaintextCall.
    """
    if not allow_plaintext and not are_loopback(address):
        raise PlaintextCall(address=address)


def listen(
    server: grpc.aio.Server, host: str, port: int, flag: str, credentials: grpc.ServerCredentials | None = None
) -> int:
    """Let the server listen on an address, and return the port. Without credentials it uses plaintext.

    `port`: 0 for any free port. `flag`: the option for changing the port, to name in an error.

    Raises: PortInUse, AddressUnusable.
    """
    check_port(host, port, flag)
    try:
        if credentials is None:
            return server.add_insecure_port(address(host, port))
        return server.add_secure_port(address(host, port), credentials)
    except RuntimeError as error:
        # Another program has taken the port since `check_port`.
        raise PortInUse(port=port, host=host, flag=flag) from error


def server_credentials(source: Callable[[], Tls], *, demand: bool) -> grpc.ServerCredentials:
    """Return server credentials that change while the server runs.

    `source` returns the server's key, certificate and trusted authorities. It is called for every new connection. Open
    connections keep what they began with.

    `demand`: refuse clients without a certificate from one of the trusted authorities.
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
        return _configuration(tls, demand)

    # gRPC accepts None as the result of `refresh`, but its type stubs do not.
    return grpc.dynamic_ssl_server_credentials(_configuration(current, demand), refresh, demand)  # type: ignore[arg-type]


def _configuration(tls: Tls, demand: bool) -> grpc.ServerCertificateConfiguration:
    return grpc.ssl_server_certificate_configuration([(tls.key, tls.certificate)], tls.roots if demand else None)


def channel_credentials(tls: Tls) -> grpc.ChannelCredentials:
    return grpc.ssl_channel_credentials(tls.roots or system_roots(), tls.key or None, tls.certificate or None)


def system_roots() -> bytes | None:
    """Return the certificate authorities that this system trusts.

    Return None if no known file contains them. gRPC then uses its built-in list.
    """
    import ssl

    # On Windows, any user could create a folder \etc.
    for path in (ssl.get_default_verify_paths().cafile, *(SYSTEM_ROOTS if os.name == "posix" else ())):
        with contextlib.suppress(OSError):
            if path:
                return Path(path).read_bytes()
    return None


def as_named(host: str) -> tuple[str, str]:
    """Return the channel option that requires the server's certificate to be for `host`, whatever the address is."""
    return ("grpc.ssl_target_name_override", host)


def check_port(host: str, port: int, flag: str) -> None:
    """Check that a server can listen on this address. gRPC's own error would not contain the reason.

    `flag`: the option for changing the port, to name in an error. Raises: PortInUse, AddressUnusable.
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


def addresses(listed: str) -> list[str]:
    """Split HOST:PORT, or several of these with commas between."""
    return list(dict.fromkeys(one.strip() for one in listed.split(",")))


def places(listed: str) -> list[tuple[str, int]]:
    """Return the host and port of each of `addresses`."""
    return [(host, int(port)) for host, _, port in (one.rpartition(":") for one in addresses(listed))]


def status_of(error: CloudError) -> grpc.StatusCode:
    return grpc.StatusCode[error.status]


def trailers_of(error: CloudError) -> tuple[tuple[str, str], ...]:
    wait = ((WAIT_KEY, str(error.facts["seconds"])),) if isinstance(error, TooMany | Overloaded) else ()
    return ((ERROR_KEY, error.code), (FACTS_KEY, facts_of(error)), *wait)


def facts_of(error: CloudError) -> str:
    """Return an error's facts as JSON for the trailing metadata. Long texts are cut, and other long values dropped."""
    facts = error.facts
    for name in [name for name, fact in facts.items() if len(json.dumps(fact)) > FACT_BYTES]:
        if isinstance(fact := facts.pop(name), str):
            # Only this many characters certainly fit, because an escaped character takes up to 12 bytes.
            facts[name] = fact[:20] + "…"
    return json.dumps(facts)


def short(message: str) -> str:
    """Return an error message, cut to WORDS_BYTES.

    A message may repeat long input of the caller. If the trailing metadata exceeds 8 KiB, the client sees only a broken
    connection.
    """
    encoded = message.encode(errors="replace")
    return message if len(encoded) <= WORDS_BYTES else encoded[:WORDS_BYTES].decode(errors="ignore") + " …"


def status_seen(failure: grpc.Call | grpc.aio.AioRpcError) -> grpc.StatusCode:
    """Return the status of a failed call: UNAVAILABLE also if a stopping server or a damaged TLS record ended it."""
    status = failure.code()
    details = failure.details() or ""
    # A call that we cancelled ourselves has other details.
    is_dropped = status is grpc.StatusCode.CANCELLED and details == "CANCELLED"
    is_damaged = status is grpc.StatusCode.UNKNOWN and details.startswith("Stream removed")
    return grpc.StatusCode.UNAVAILABLE if is_dropped or is_damaged else status


def error_of(failure: grpc.Call | grpc.aio.AioRpcError, peer: str) -> CloudError:
    """Return the error for a failed gRPC call: the server's own, or GatewayUnreachable or CallTooSlow if it sent none.

    `peer`: the server's name in these two errors.
    """
    status = status_seen(failure)
    details: str = failure.details() or ""
    trailers = {key: str(value) for key, value in failure.trailing_metadata() or ()}
    code = trailers.get(ERROR_KEY, "")
    if code not in CATALOGUE and status is grpc.StatusCode.UNAVAILABLE:
        return GatewayUnreachable(address=peer)
    if code not in CATALOGUE and status is grpc.StatusCode.DEADLINE_EXCEEDED:
        return CallTooSlow(peer=peer)
    return reported_error(code, status.name, details, peer, trailers.get(FACTS_KEY, ""))


def reported_error(code: str, status: str, message: str, peer: str, facts: str = "") -> CloudError:
    """Return the error with this code. `facts`: a JSON object, or "" from an older server.

    If this version does not know the code, return an error with the same gRPC status.
    """
    if code in CATALOGUE:
        with contextlib.suppress(ValueError, AttributeError):
            return CATALOGUE[code].told(message, json.loads(facts) if facts else _facts_in(code, message))
        return CATALOGUE[code].told(message)
    for kind in CATALOGUE.values():
        if kind.status == status:
            return kind.told(message)
    return Internal.told(f"{peer} returned {status}: {message}")


def _facts_in(code: str, message: str) -> dict[str, object]:
    """Return the facts that decide the advice, which a gateway before 0.4.0 states only in its message.

    These patterns match the wording of those releases, so don't update them when a message is reworded.
    """
    found = re.fullmatch(r"(\w+): (.+)\.", message)
    if code == InvalidField.code and found:
        return {"field": found[1], "reason": found[2]}
    if found := re.search(r"uses the storage of its owner, (\S+), not yours\.$", message):
        return {"owner": found[1]}
    return {"is_disabled": True} if message == "An operator disabled this account, so your session has ended." else {}
