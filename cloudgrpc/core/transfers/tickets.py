"""Sign and verify the tickets that give clients access to a node, and the node's acknowledgements of chunks.

Each node has its own keys, so tickets and acknowledgements are only valid for that node.
"""

from __future__ import annotations

import hmac
import re
from dataclasses import dataclass, field
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

READ = "GET"
WRITE = "PUT"
TICKET_LIFETIME_MS = 120_000

# The time limit for a request authorised by a ticket. Long enough to transfer one chunk at 56 kbit/s.
REQUEST_TIMEOUT_MS = 600_000

# The time limit for a node to forward a chunk, because the client is waiting in the meantime.
ONWARD_S = 2.0

# Nodes rotate their keys daily.
KEY_ROTATION_MS = 86_400_000

# The number of chunks covered by one request for tickets or acknowledgements.
PAGE_CHUNKS = 32

_TICKET = re.compile(r"([0-9]{1,9})\.([0-9]{1,15})\.([0-9a-f]{16})\.[0-9a-f]{64}")
_HOP = re.compile(r"([0-9a-f]{64}) ((\S+) (\S+) ([0-9]{1,5}) (\S+) ?(.*))")


@dataclass(frozen=True)
class DirectAccess:
    """A node's client-facing address, its keys (newest first) and the current time on its clock."""

    host: str
    port: int
    keys: Sequence[bytes] = field(repr=False)
    clock_ms: int

    def issue_ticket(self, method: str, chunk_id: str, length: int, account_id: str) -> str:
        """Issue a ticket that lets one account read or write a chunk of `length` encrypted bytes."""
        holder = _cached_mac(self.keys[0], "holder", account_id)[:16]
        return Ticket(method, chunk_id, length, self.clock_ms + TICKET_LIFETIME_MS, holder).sign(self.keys[0])

    def verify_ticket(self, text: str, method: str, chunk_id: str) -> tuple[Ticket, bytes] | None:
        """Return the ticket and its signing key if `text` currently authorises this request, or None."""
        match = _TICKET.fullmatch(text)
        if match is None or int(match[2]) <= self.clock_ms:
            return None
        ticket = Ticket(method, chunk_id, int(match[1]), int(match[2]), match[3])
        return next(((ticket, key) for key in self.keys if hmac.compare_digest(ticket.sign(key), text)), None)

    def has_acknowledged(self, text: str, chunk_id: str, length: int, checksum: str) -> bool:
        """Return whether `text` is this node's acknowledgement of a chunk with this ID, length and checksum."""
        valid = (sign_acknowledgement(key, chunk_id, length, checksum) for key in self.keys)
        return text.isascii() and any(hmac.compare_digest(expected, text) for expected in valid)


@dataclass(frozen=True)
class Ticket:
    method: str
    chunk_id: str
    length: int
    expires_ms: int
    # A pseudonym that lets a node apply per-account limits without knowing the account's identity.
    holder: str

    def sign(self, key: bytes) -> str:
        payload = f"{self.length}.{self.expires_ms}.{self.holder}"
        return f"{payload}.{_compute_mac(key, 'ticket', self.method, self.chunk_id, payload)}"


@dataclass(frozen=True)
class ForwardingHop:
    """The next node to forward a chunk to. `onward` is the signed hop after this one, or "" if there is none."""

    node_id: str
    host: str
    port: int
    ticket: str = field(repr=False)
    onward: str = field(repr=False)

    def sign(self, key: bytes, chunk_id: str) -> str:
        """Sign the hop with the forwarding node's key, so that clients can't redirect it to another address."""
        payload = f"{self.node_id} {self.host} {self.port} {self.ticket} {self.onward}".strip()
        return f"{_compute_mac(key, 'onward', chunk_id, payload)} {payload}"


def parse_hop(text: str, key: bytes, chunk_id: str) -> ForwardingHop | None:
    """Parse a hop, or return None if `text` wasn't signed for this node and chunk."""
    match = _HOP.fullmatch(text)
    if match is None or not hmac.compare_digest(match[1], _compute_mac(key, "onward", chunk_id, match[2])):
        return None
    return ForwardingHop(match[3], match[4], int(match[5]), match[6], match[7])


def order_nodes_for_read(chunk_id: str, node_ids: Sequence[str]) -> list[str]:
    """Return the nodes that store a chunk, in the order that every client should try them.

    With a fixed order, only one node needs to cache the chunk. The end of the chunk ID is random, which spreads a
    file's reads across its nodes.
    """
    holders = sorted(node_ids)
    first = int(chunk_id[-4:], 16) % (len(holders) or 1)
    return holders[first:] + holders[:first]


def sign_acknowledgement(key: bytes, chunk_id: str, length: int, checksum: str) -> str:
    return _compute_mac(key, "receipt", chunk_id, length, checksum)


def derive_current_keys(secret: bytes, clock_ms: int) -> list[bytes]:
    """Return a node's keys for today and yesterday."""
    return [bytes.fromhex(_cached_mac(secret, clock_ms // KEY_ROTATION_MS - age)) for age in (0, 1)]


def _compute_mac(key: bytes, *words: object) -> str:
    return hmac.digest(key, " ".join(map(str, words)).encode(), "sha256").hex()


# Cached, for values that are the same for every chunk in a transfer.
_cached_mac = lru_cache(256)(_compute_mac)
