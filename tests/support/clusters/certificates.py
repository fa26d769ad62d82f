"""Read the identity and serial number from a PEM certificate."""

from __future__ import annotations

from cryptography import x509

from cloudgrpc.common.trust.identity import CertificateIdentity, get_identity, serial_hex


def identity_from_pem(pem: bytes) -> CertificateIdentity | None:
    return get_identity(x509.load_pem_x509_certificate(pem))


def serial_from_pem(pem: bytes) -> str:
    return serial_hex(x509.load_pem_x509_certificate(pem))
