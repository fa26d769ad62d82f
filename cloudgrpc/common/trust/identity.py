"""Certificate identities: a role and a name, encoded as a DNS name that ends with `.cloudgrpc`."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.trust.ca_bundle import issuer_id
from cloudgrpc.core.nodes.node_registration import NODE_ID

if TYPE_CHECKING:
    from cryptography.x509 import Certificate

GATEWAY = "gateway"
NODE = "node"

# A reserved domain. User-supplied names for a gateway must not end with it.
RESERVED_DOMAIN = ".cloudgrpc"

_HOST_PATTERN = re.compile(rf"(?P<name>[a-z0-9-]+)\.(?P<role>{GATEWAY}|{NODE})\.cloudgrpc")


@dataclass(frozen=True)
class CertificateIdentity:
    """The identity of a gateway or node. `role` is `GATEWAY` or `NODE`."""

    role: str
    name: str

    @property
    def host(self) -> str:
        """The DNS name in this gateway's or node's certificate, which connecting clients expect."""
        return f"{self.name}.{self.role}{RESERVED_DOMAIN}"


@dataclass(frozen=True)
class PresentedCertificate:
    """The contents of a peer's certificate. `authority` is the issuing CA's ID, and times are Unix timestamps."""

    identity: CertificateIdentity
    serial: str
    authority: str
    issued_at: int
    expires_at: int


# Names that can't be node IDs, because the node's files would overwrite those of the CA or the gateway.
RESERVED_NODE_IDS = frozenset({"ca", GATEWAY})

# All gateways have the same identity, because they share a database and are interchangeable.
GATEWAY_IDENTITY = CertificateIdentity(GATEWAY, "gateway")


def node_identity(node_id: str) -> CertificateIdentity:
    return CertificateIdentity(NODE, node_id)


def get_identity(certificate: Certificate) -> CertificateIdentity | None:
    """Return the identity in a certificate, or None unless it has exactly one."""
    matches = [match for name in read_dns_names(certificate) if (match := _HOST_PATTERN.fullmatch(name))]
    if len(matches) != 1 or not NODE_ID.match(matches[0]["name"]):
        return None
    return CertificateIdentity(matches[0]["role"], matches[0]["name"])


def describe(certificate: Certificate) -> PresentedCertificate | None:
    """Return a certificate's contents without verifying its signature, or None if it has no identity."""
    identity = get_identity(certificate)
    if identity is None:
        return None
    issued_at = int(certificate.not_valid_before_utc.timestamp())
    expires_at = int(certificate.not_valid_after_utc.timestamp())
    return PresentedCertificate(identity, serial_hex(certificate), issuer_id(certificate), issued_at, expires_at)


def serial_hex(certificate: Certificate) -> str:
    return f"{certificate.serial_number:x}"


def read_dns_names(certificate: Certificate) -> list[str]:
    from cryptography import x509

    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound, ValueError:
        return []
    return extension.get_values_for_type(x509.DNSName)
