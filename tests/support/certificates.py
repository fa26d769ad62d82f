"""Read the identity and serial number from a PEM certificate."""

from __future__ import annotations

from cryptography import x509

from cloudgrpc.trust.identity import Identity, identity_of, serial_of


def identity_of_pem(pem: bytes) -> Identity | None:
    return identity_of(x509.load_pem_x509_certificate(pem))


def serial_of_pem(pem: bytes) -> str:
    return serial_of(x509.load_pem_x509_certificate(pem))
