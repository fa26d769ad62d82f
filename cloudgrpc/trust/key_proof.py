"""Prove the possession of a certificate's key outside TLS, whose handshake refuses an expired certificate.

The old key signs the request for the new one. A replay gains nothing, because it yields a certificate for a key that
only the node has.
"""

from __future__ import annotations

from cloudgrpc.errors import InvalidField
from cloudgrpc.trust.ca_bundle import authorities, issuer_among
from cloudgrpc.trust.identity import NODE, PresentedCertificate, describe

# This prefix keeps a signature for another purpose from passing as a proof.
CONTEXT = b"cloudgrpc rejoin\0"


def sign(key_pem: bytes, request: bytes) -> bytes:
    """Sign a certificate request with the key of the present certificate."""
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    key = load_pem_private_key(key_pem, None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)  # noqa: S101 - the authority certifies no others
    return key.sign(CONTEXT + request, ec.ECDSA(SHA256()))


def verify(certificate_pem: bytes, request: bytes, signature: bytes, bundle: bytes) -> PresentedCertificate:
    """Return the node's certificate whose key has signed the request, whatever its dates. Raises: InvalidField."""
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256

    try:
        certificate = x509.load_pem_x509_certificate(certificate_pem)
    except (ValueError, x509.InvalidVersion) as error:
        raise InvalidField(field="certificate", reason="isn't a valid certificate") from error
    presented = describe(certificate) if issuer_among(certificate, authorities(bundle)) else None
    if presented is None or presented.identity.role != NODE:
        raise InvalidField(
            field="certificate", reason="doesn't belong to any node in this cluster; invite the node again"
        )
    key = certificate.public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey)  # noqa: S101 - the authority certifies no others
    try:
        key.verify(signature, CONTEXT + request, ec.ECDSA(SHA256()))
    except InvalidSignature as error:
        raise InvalidField(field="signature", reason="wasn't created with the certificate's key") from error
    return presented
