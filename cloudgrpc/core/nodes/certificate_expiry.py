"""Decide when to warn that a certificate or certificate authority (CA) is about to expire."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

DAY_US = 86400 * 1_000_000
# Warn during the last fifth of a certificate's lifetime. Automatic renewal starts earlier, with a third left.
WARNING_LIFETIME_DIVISOR = 5
# How long before a CA expires to start warning. Its replacement needs time to reach nodes that rarely run, and anyone
# who has a copy of the CA file.
CA_WARNING_US = 180 * DAY_US
# How long before `[tls] certificate_file` expires to start warning. These certificates are normally renewed earlier.
CUSTOM_CERT_WARNING_US = 14 * DAY_US
# How long after its certificate expires a remote node can still rejoin using its key. Covers a year without power.
REJOIN_GRACE_US = 400 * DAY_US


class CertificateOwner(Enum):
    NODE = "node"
    GATEWAY = "gateway"
    # The certificate in `[tls] certificate_file`, which is renewed outside CloudGrpc.
    PEOPLE = "people"
    AUTHORITY = "authority"


@dataclass(frozen=True)
class ExpiringCertificate:
    """A certificate that expires soon.

    `name` is the ID of the node or CA. `ends_at` is in microseconds since the Unix epoch.
    """

    whose: CertificateOwner
    name: str
    ends_at: int


def is_expiring_soon(owner: CertificateOwner, issued_at: int, ends_at: int, now: int) -> bool:
    """Return whether a certificate expires soon enough to warn admins. All times are in microseconds."""
    remaining_us = ends_at - now
    if owner is CertificateOwner.AUTHORITY:
        return remaining_us < CA_WARNING_US
    return remaining_us < (
        CUSTOM_CERT_WARNING_US
        if owner is CertificateOwner.PEOPLE
        else (ends_at - issued_at) // WARNING_LIFETIME_DIVISOR
    )
