"""The CA bundle: a PEM file of the CAs that a machine trusts. The first CA signs new certificates."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
    from cryptography.x509 import Certificate

CA_FILE = "ca.crt"
ID_LETTERS = 8

# The start of a CA's subject name. The CA's ID follows it, so that every certificate identifies its issuer.
SUBJECT = "CloudGrpc authority "


def authorities(bundle: bytes) -> list[Certificate]:
    """Parse the CA certificates in a PEM bundle. Raises: ValueError if the bundle is corrupt or empty."""
    from cryptography import x509

    found = x509.load_pem_x509_certificates(bundle)
    if not all(is_authority(each) for each in found):
        raise ValueError("it contains a certificate that isn't a CA certificate")
    return found


def is_authority(certificate: Certificate) -> bool:
    from cryptography import x509

    try:
        return certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except x509.ExtensionNotFound:
        return False


def pem_of(certificates: Iterable[Certificate]) -> bytes:
    from cryptography.hazmat.primitives.serialization import Encoding

    return b"".join(each.public_bytes(Encoding.PEM) for each in certificates)


def authority_id(certificate: Certificate) -> str:
    """Return the CA's ID, which doesn't change when its certificate is renewed with the same key."""
    return key_digest(certificate.public_key())[:ID_LETTERS]


def issuer_id(certificate: Certificate) -> str:
    """Return the ID of the CA named as the certificate's issuer, without verifying the signature."""
    from cryptography.x509.oid import NameOID

    names = certificate.issuer.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value).removeprefix(SUBJECT) if names else ""


def issuer_among(certificate: Certificate, trusted: Iterable[Certificate]) -> Certificate | None:
    """Return the CA in `trusted` that actually signed the certificate, or None if none of them did."""
    from cryptography.exceptions import InvalidSignature

    for authority in trusted:
        try:
            certificate.verify_directly_issued_by(authority)
        except (InvalidSignature, ValueError, TypeError):
            continue
        return authority
    return None


def key_digest(key: CertificatePublicKeyTypes) -> str:
    """Return the hex SHA-256 digest that identifies a public key."""
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    return hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).hexdigest()


def bundle_digest(bundle: bytes) -> str:
    """Return a digest for checking whether two machines trust the same CAs in the same order.

    Return "" if the bundle is corrupt.
    """
    from cryptography.hazmat.primitives.serialization import Encoding

    try:
        found = authorities(bundle)
    except ValueError:
        return ""
    return hashlib.sha256(b"".join(each.public_bytes(Encoding.DER) for each in found)).hexdigest()
