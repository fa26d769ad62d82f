"""Identify the client behind a request by its address, device and program name."""

from __future__ import annotations

import hashlib
import ipaddress
import re
from contextvars import ContextVar
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING
from urllib.parse import unquote

if TYPE_CHECKING:
    from collections.abc import Sequence

MAX_CLIENT_CHARS = 100
# The maximum number of X-Forwarded-For addresses to examine.
MAX_HOPS = 10
# The one address shared by all clients whose forwarded address can't be parsed. It isn't "", which has fewer limits.
UNPARSABLE_ADDRESS = "unknown"

# Some proxies, such as IIS and Azure's, add the client's port: 203.0.113.10:50001 or [2001:db8::1]:50001.
_HOP_WITH_PORT = re.compile(r"\[(?P<bracketed>.+)\](?::[0-9]+)?|(?P<plain>.+):[0-9]+")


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
        return hash_device_email(self.device, email) in self.email_marks


def hash_device_email(device: str, email: str) -> str:
    return hashlib.sha256(f"{device} {email}".encode()).hexdigest()[:16]


# The client that made the current request. Set at the very start of each request.
CURRENT_PEER: ContextVar[PeerInfo] = ContextVar("peer", default=PeerInfo())  # noqa: B039 - the default is immutable


# Compared by identity, because it's part of a cache key for every request.
@dataclass(frozen=True, eq=False)
class TrustedProxies:
    """The senders whose X-Forwarded-For header is trusted."""

    networks: tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, ...] = ()
    trusts_any_sender: bool = False

    @classmethod
    def from_settings(cls, networks: Sequence[str], *, behind_proxy: bool) -> TrustedProxies:
        """Trust the listed addresses and networks. With `behind_proxy` and an empty list, trust any sender."""
        parsed = tuple(ipaddress.ip_network(network, strict=False) for network in networks)
        return cls(parsed, trusts_any_sender=behind_proxy and not networks)

    def is_listed(self, host: str) -> bool:
        address = _parse_address(host) if self.networks else None
        return address is not None and any(address in network for network in self.networks)

    def trusts(self, host: str) -> bool:
        return self.trusts_any_sender or self.is_listed(host)

    def find_client(self, forwarded: str) -> str:
        """Return the client's address from a trusted sender's X-Forwarded-For header, or "" if it's empty.

        Each proxy appends the address of its own sender. So the client is the last address that isn't a listed proxy,
        and anything before that may be forged.
        """
        if not forwarded:
            return ""
        hops = [_parse_hop(hop.strip()[:MAX_CLIENT_CHARS]) for hop in forwarded.split(",")[-MAX_HOPS:]]
        return next((hop for hop in reversed(hops) if not self.is_listed(hop)), hops[0])


NO_PROXIES = TrustedProxies()


def identify_visitor(
    peer: str, forwarded: str = "", client: str = "", proxies: TrustedProxies = NO_PROXIES
) -> PeerInfo:
    """Identify a request's client. `peer` is its address in gRPC's format, such as ipv4:127.0.0.1:40000.

    `forwarded` is the X-Forwarded-For header, whose addresses are ignored unless `peer` is one of the `proxies`.
    """
    program = "".join(char for char in client[:MAX_CLIENT_CHARS] if char.isprintable())
    kind, _, rest = unquote(peer).partition(":")
    host = (rest.rpartition(":")[0] if kind in {"ipv4", "ipv6"} else rest).strip("[]")
    # A listed network may also contain clients that connect directly, and they need an address for rate limits.
    if proxies.trusts_any_sender or (forwarded and proxies.is_listed(host)):
        return PeerInfo("", _get_rate_limit_address(proxies.find_client(forwarded)), program)
    # Don't identify a forwarded request by its connection. Even an untrusted proxy shares one between many people.
    return PeerInfo("" if forwarded else peer, _get_rate_limit_address(host), program)


def _parse_hop(hop: str) -> str:
    """Return the IP address in an X-Forwarded-For entry without its port, or UNPARSABLE_ADDRESS."""
    address = _parse_address(hop)
    if address is None and (parts := _HOP_WITH_PORT.fullmatch(hop)):
        address = _parse_address(parts["bracketed"] or parts["plain"])
    return UNPARSABLE_ADDRESS if address is None else str(address)


@lru_cache(1024)
def _parse_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Parse an IP address, or return None if it's invalid. IPv4-mapped IPv6 addresses are treated as IPv4."""
    try:
        # An IPv6 zone, as in fe80::1%eth0, can be any text, so it mustn't distinguish clients.
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, ipaddress.IPv6Address) else address


@lru_cache(1024)
def _get_rate_limit_address(host: str) -> str:
    """Return the address to use for rate limiting.

    For IPv6 this is the /64 network, which usually belongs to one customer. Anything else, such as the path of a Unix
    socket, is just truncated.
    """
    address = _parse_address(host)
    if address is None:
        return host[:MAX_CLIENT_CHARS]
    if address.version == 6 and not address.is_loopback:
        return str(ipaddress.ip_network((address, 64), strict=False))
    return str(address)
