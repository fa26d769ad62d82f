"""Identify the client behind a request by its address, device and program name."""

from __future__ import annotations

import hashlib
import ipaddress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import lru_cache
from urllib.parse import unquote

MAX_CLIENT_CHARS = 100


@dataclass(frozen=True)
class PeerInfo:
    """The client that made a request.

    `connection` is its address and port, or "" behind a proxy. `host` is the address used for rate limiting, or "" if
    unknown. `client` is the program's self-reported name. `device` is the ID in its device token, and `email_marks` are
    hashes of the email addresses verified on that device.
    """

    connection: str = ""
    host: str = ""
    client: str = ""
    device: str = ""
    email_marks: tuple[str, ...] = ()

    @property
    def party(self) -> str:
        """Return an ID that distinguishes this client from others at the same address, or "" if there is none."""
        return self.device or self.connection

    def has_verified(self, email: str) -> bool:
        return email_mark(self.device, email) in self.email_marks


def email_mark(device: str, email: str) -> str:
    return hashlib.sha256(f"{device} {email}".encode()).hexdigest()[:16]


# The client that made the current request. Set at the very start of each request.
VISITOR: ContextVar[PeerInfo] = ContextVar("visitor", default=PeerInfo())  # noqa: B039 - the default is immutable


def identify_visitor(peer: str, forwarded: str, client: str, *, behind_proxy: bool) -> PeerInfo:
    """Identify a request's client. `peer` is its address in gRPC's format, such as ipv4:127.0.0.1:40000.

    `forwarded` is the proxy's x-forwarded-for header. Only the last address in it was added by the proxy; the client
    may have forged the others.
    """
    program = "".join(char for char in client[:MAX_CLIENT_CHARS] if char.isprintable())
    if behind_proxy:
        return PeerInfo("", _rate_limit_address(forwarded.rpartition(",")[2].strip()[:MAX_CLIENT_CHARS]), program)
    kind, _, rest = unquote(peer).partition(":")
    host = rest.rpartition(":")[0] if kind in {"ipv4", "ipv6"} else rest
    return PeerInfo(peer, _rate_limit_address(host.strip("[]")), program)


@lru_cache(1024)
def _rate_limit_address(host: str) -> str:
    """Return the address to use for rate limiting.

    For IPv6 this is the /64 network, which usually belongs to one customer. IPv4-mapped IPv6 addresses are treated as
    IPv4. Anything that isn't an IP address is just truncated.
    """
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host[:MAX_CLIENT_CHARS]
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        return str(address.ipv4_mapped)
    if address.version == 6 and not address.is_loopback:
        return str(ipaddress.ip_network((address, 64), strict=False))
    return str(address)
