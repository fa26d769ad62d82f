"""The CA bundle: a PEM file of the CAs that a machine trusts. The first CA signs new certificates."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
    from cryptography.x509 import Certificate

CA_FILE = "ca.crt"
CA_ID_LENGTH = 8

# The start of a CA's subject name. The CA's ID follows it, so that every certificate identifies its issuer.
SUBJECT_PREFIX = "CloudGrpc authority "


def parse_bundle(bundle: bytes) -> list[Certificate]:
    """Parse the CA certificates in a PEM bundle. Raises: ValueError if the bundle is corrupt or empty."""
    from cryptography import x509

    certificates = x509.load_pem_x509_certificates(bundle)
    if not all(is_authority(cert) for cert in certificates):
        raise ValueError("it contains a certificate that isn't a CA certificate")
    return certificates


def is_authority(certificate: Certificate) -> bool:
    from cryptography import x509

    try:
        return certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except x509.ExtensionNotFound:
        return False


def to_pem(certificates: Iterable[Certificate]) -> bytes:
    from cryptography.hazmat.primitives.serialization import Encoding

    return b"".join(cert.public_bytes(Encoding.PEM) for cert in certificates)


def authority_id(certificate: Certificate) -> str:
    """Return the CA's ID, which doesn't change when its certificate is renewed with the same key."""
    return compute_key_digest(certificate.public_key())[:CA_ID_LENGTH]


def issuer_id(certificate: Certificate) -> str:
    """Return the ID of the CA named as the certificate's issuer, without verifying the signature."""
    from cryptography.x509.oid import NameOID

    names = certificate.issuer.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value).removeprefix(SUBJECT_PREFIX) if names else ""


def find_issuer(certificate: Certificate, trusted: Iterable[Certificate]) -> Certificate | None:
    """Return the CA in `trusted` that actually signed the certificate, or None if none of them did."""
    from cryptography.exceptions import InvalidSignature

    for ca in trusted:
        try:
            certificate.verify_directly_issued_by(ca)
        except InvalidSignature, ValueError, TypeError:
            continue
        return ca
    return None


def compute_key_digest(key: CertificatePublicKeyTypes) -> str:
    """Return the hex SHA-256 digest that identifies a public key."""
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    return hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).hexdigest()


def compute_bundle_digest(bundle: bytes) -> str:
    """Return a digest for checking whether two machines trust the same CAs in the same order.

    Return "" if the bundle is corrupt.
    """
    from cryptography.hazmat.primitives.serialization import Encoding

    try:
        certificates = parse_bundle(bundle)
    except ValueError:
        return ""
    return hashlib.sha256(b"".join(cert.public_bytes(Encoding.DER) for cert in certificates)).hexdigest()
