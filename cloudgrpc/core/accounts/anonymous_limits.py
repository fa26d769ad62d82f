"""Define rate limits for signed-out callers, so that one caller can't use up the limits of a whole IP address.

Mobile networks put thousands of people behind one IP address, so failures count against a "party" first: the device
token if there is one, or otherwise the gRPC connection. Anyone can get a new token or connection, so the IP address
also has a limit, which is much higher. At each IP address, callers with and without a token are counted separately.
"""

from __future__ import annotations

import ipaddress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.mailboxes import normalize_mailbox
from cloudgrpc.core.accounts.rate_limit import RateLimit, per_day, per_hour
from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo

# The number of parties that would have to guess at full speed to lock out their IP address.
GUESSERS_PER_IP = 25

# The equivalent for sign-in code requests. Legitimate users often leave their codes unused.
REQUESTERS_PER_IP = 50

# The minimum hourly limit for a party, however low the limit for its IP address is.
MIN_PER_HOUR = 60

# The minimum daily email limit for an IP address, however small the email budget is.
MIN_EMAILS_PER_DAY = 100

# Daily limits per network (an IPv4 address or IPv6 /48), which apply when only the email budget's reserve is left: the
# codes it can still get for any address, and the codes it can leave unused before its requests lose priority.
FIRST_EMAILS_PER_NETWORK = 2
MAX_UNUSED_PRIORITY_CODES = 3

# A party normally gets half of a mailbox's hourly limit. Limits lower than this aren't halved, because that would block
# legitimate users.
MIN_LIMIT_TO_HALVE = 10

# A mailbox gets a burst of codes from the reserve, then one every two hours. A single party has a lower, daily limit.
RESERVE_BURST = 8
RESERVE_INTERVAL_US = DAY_US // 12
RESERVE_PER_PARTY = 5


def build_guess_limits(what: str, peer: PeerInfo, count: int) -> list[RateLimit]:
    """Return the limits that allow `count` wrong guesses per hour.

    Callers that can't be told apart count as a single party.
    """
    return [
        per_hour(f"{what} by {peer.party or peer.host}", count),
        per_hour(f"{what} by {_ip_group(peer)}", count * GUESSERS_PER_IP),
    ]


def make_subject_key(email: str, peer: PeerInfo) -> str:
    """Return the key under which an email address's code and rate limits are stored.

    Devices that have verified the address before get a separate key, so other callers can't use up their limits or
    invalidate their code.
    """
    return make_known_device_key(email) if peer.has_verified(email) else email


def make_known_device_key(email: str) -> str:
    return f"{email} on known devices"


@dataclass(frozen=True)
class SignInLimit:
    """The hourly limits for one step of signing in, such as "codes" or "tries"."""

    what: str
    per_email: int
    per_address: int

    def request_limit(self, email: str, peer: PeerInfo) -> RateLimit:
        """Return the limit that every request counts against."""
        return per_hour(f"{self.what} {make_subject_key(email, peer)}", self.per_email)

    def build_failure_limits(self, email: str, peer: PeerInfo) -> list[RateLimit]:
        """Return the limits that a request counts against until its code proves to be correct.

        They apply per mailbox (so that all spellings of an email address share one limit), per IP address and per
        party. There are no such limits for a device that has verified this email address before, or for a caller whose
        IP address is unknown.
        """
        if peer.has_verified(email) or not peer.host:
            return []
        mailbox_key = f"{self.what} for {normalize_mailbox(email)}"
        rules = [
            per_hour(mailbox_key, self.per_email),
            per_hour(f"{self.what} by {_ip_group(peer)}", self.per_address),
        ]
        if party := peer.party:
            rules.append(per_hour(f"{self.what} by {party}", max(MIN_PER_HOUR, self.per_address // REQUESTERS_PER_IP)))
            # A single party can only use half of the limit, which leaves the other half for the mailbox's owner.
            if self.per_email >= MIN_LIMIT_TO_HALVE:
                rules.append(per_hour(f"{mailbox_key} by {party}", self.per_email // 2))
        return rules


@dataclass(frozen=True)
class UnusedEmailLimits:
    """The daily limits that stop a caller from wasting the email budget. Known devices are exempt."""

    party_limits: list[RateLimit]
    # The limits for the caller's IP address. Once they're reached, its callers can only get codes from the email
    # budget's reserve.
    address_limits: list[RateLimit]
    from_reserve: list[RateLimit]
    # Once these limits are reached, the network's requests for codes from the reserve are cut off earlier, to leave
    # enough emails for receipts.
    before_receipts: list[RateLimit]

    @property
    def all(self) -> list[RateLimit]:
        return [*self.party_limits, *self.address_limits, *self.from_reserve, *self.before_receipts]


NO_LIMITS = UnusedEmailLimits([], [], [], [])


def build_unused_email_limits(email: str, peer: PeerInfo, budget: int) -> UnusedEmailLimits:
    """Return the daily limits on codes that a caller requests but no one uses.

    These stop a single caller from wasting the email budget. `budget` is the number of emails per day outside the
    reserve. One IP address can waste half of them, and one party an eighth. There are no limits for a device that has
    verified this email address before, or for a caller whose IP address is unknown.
    """
    if peer.has_verified(email) or not peer.host:
        return NO_LIMITS
    count = max(MIN_EMAILS_PER_DAY, budget // 2)
    return UnusedEmailLimits(
        party_limits=[per_day(f"mails by {peer.party}", count // 4)] if peer.party else [],
        address_limits=[per_day(f"mails by {_ip_group(peer)}", count)],
        from_reserve=[per_day(f"reserve mails at {peer.host}", count)],
        before_receipts=[per_day(f"urgent mails at {_get_network(peer)}", MAX_UNUSED_PRIORITY_CODES)],
    )


def build_first_email_limit(peer: PeerInfo) -> RateLimit:
    """Return the daily limit on the codes a network can still get when only the email reserve is left.

    These codes can go to any email address, whether or not it has an account.
    """
    return per_day(f"first mails at {_get_network(peer)}", FIRST_EMAILS_PER_NETWORK)


def reserve_request_limits(email: str, peer: PeerInfo) -> list[RateLimit]:
    """Return the limits on the codes that one mailbox can get from the email budget's reserve.

    The reserve is for existing accounts. Without these limits, anyone who knows a customer's email address could use it
    up. Devices that have verified the address are counted separately, so that other callers can't lock the owner out.
    """
    name = f"reserve {normalize_mailbox(email)}"
    if peer.has_verified(email):
        name += " on known devices"
    return [
        RateLimit(name, RESERVE_INTERVAL_US, RESERVE_BURST),
        per_day(f"{name} by {peer.party or peer.host}", RESERVE_PER_PARTY),
    ]


def _get_network(peer: PeerInfo) -> str:
    """Return the IPv4 address, or the IPv6 /48, since a single home can have all 65,536 /64s in it."""
    try:
        return str(ipaddress.IPv6Network(peer.host).supernet(new_prefix=48))
    except ValueError:
        return peer.host


def _ip_group(peer: PeerInfo) -> str:
    return f"{'devices' if peer.device else 'others'} at {peer.host}"
