"""Prove possession of a certificate's key outside TLS, because the TLS handshake rejects expired certificates.

The node signs the certificate request for its new key with its old key. Replaying the proof is useless, because it
produces a certificate for a key that only the node has.
"""

from __future__ import annotations

from cloudgrpc.common.trust.ca_bundle import find_issuer, parse_bundle
from cloudgrpc.common.trust.identity import NODE, PresentedCertificate, describe
from cloudgrpc.errors import InvalidField

# A prefix that prevents a signature made for another purpose from being accepted as a proof.
SIGNATURE_PREFIX = b"cloudgrpc rejoin\0"


def sign(key_pem: bytes, request: bytes) -> bytes:
    """Sign a certificate request with the current certificate's key."""
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    key = load_pem_private_key(key_pem, None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)  # noqa: S101 - the authority certifies no others
    return key.sign(SIGNATURE_PREFIX + request, ec.ECDSA(SHA256()))


def verify(certificate_pem: bytes, request: bytes, signature: bytes, bundle: bytes) -> PresentedCertificate:
    """Verify that a node certificate's key signed the request, and return the certificate's contents.

    The certificate's validity dates are ignored.

    Raises: InvalidField.
    """
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256

    try:
        certificate = x509.load_pem_x509_certificate(certificate_pem)
    except (ValueError, x509.InvalidVersion) as error:
        raise InvalidField(field="certificate", reason="isn't a valid certificate") from error
    presented = describe(certificate) if find_issuer(certificate, parse_bundle(bundle)) else None
    if presented is None or presented.identity.role != NODE:
        raise InvalidField(
            field="certificate", reason="doesn't belong to any node in this cluster; invite the node again"
        )
    key = certificate.public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey)  # noqa: S101 - the authority certifies no others
    try:
        key.verify(signature, SIGNATURE_PREFIX + request, ec.ECDSA(SHA256()))
    except InvalidSignature as error:
        raise InvalidField(field="signature", reason="wasn't created with the certificate's key") from error
    return presented
