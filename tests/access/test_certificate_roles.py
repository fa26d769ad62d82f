"""Test which RPCs gateway and node certificates allow.

tests/trust/test_tls.py checks the same rules over real connections.
"""

from __future__ import annotations

import asyncio
import datetime as dt
from types import SimpleNamespace

import grpc
import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding

from cloudgrpc.common.network.rpc import NODE_KEY
from cloudgrpc.common.servers.identities import (
    ALLOWED_ON_GATEWAYS,
    ALLOWED_ON_NODES,
    CERTIFICATE_KEY,
    CertificateInterceptor,
)
from cloudgrpc.common.servers.rpc_outcomes import NODE_SERVICE
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.errors import CertificateOver, CertificateRevoked, IdentityWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

NODE1 = node_identity("node1")
ACCEPTED = "accepted"


def make_certificate(identity, days_left=1):
    key = ec.generate_private_key(ec.SECP256R1())
    expires_at = dt.datetime.now(dt.UTC) + dt.timedelta(days=days_left)
    builder = (
        x509.CertificateBuilder()
        .subject_name(x509.Name([]))
        .issuer_name(x509.Name([]))
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(expires_at - dt.timedelta(days=30))
        .not_valid_after(expires_at)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(identity.host)]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
    )
    return builder.sign(key, SHA256()).public_bytes(Encoding.PEM)


def call(allowed, method, certificate, request=None, *, metadata=(), refusal=None):
    """Pass a request through the certificate check, as gRPC does after the TLS handshake."""
    context = SimpleNamespace(
        peer=lambda: "ipv4:127.0.0.1:1",
        auth_context=lambda: {CERTIFICATE_KEY: [certificate]} if certificate else {},
        invocation_metadata=lambda: metadata,
    )
    handler = grpc.unary_unary_rpc_method_handler(lambda *_: ACCEPTED)
    identities = CertificateInterceptor(allowed, lambda _: asyncio.sleep(0, refusal))

    async def send():
        details = SimpleNamespace(method=NODE_SERVICE + method)
        checked = await identities.intercept_service(lambda _: asyncio.sleep(0, handler), details)
        return await checked.unary_unary(request, context)

    return asyncio.run(send())


def test_node_can_only_read_single_chunks_from_another_node():
    methods = ["StoreChunk", "StoreChunks", "DeleteChunk", "DeleteChunks", "ListChunks", "CopyChunk", "GetDirectAccess"]
    node, gateway = make_certificate(NODE1), make_certificate(GATEWAY_IDENTITY)
    assert call(ALLOWED_ON_NODES, "RetrieveChunk", node) == ACCEPTED
    for method in methods:
        assert call(ALLOWED_ON_NODES, method, gateway) == ACCEPTED
        with pytest.raises(IdentityWrong):
            call(ALLOWED_ON_NODES, method, node)


def test_node_cannot_impersonate_another_node():
    certificate = make_certificate(NODE1)
    assert call(ALLOWED_ON_GATEWAYS, "Heartbeat", certificate, pb.HeartbeatRequest(node_id="node1")) == ACCEPTED
    assert call(ALLOWED_ON_GATEWAYS, "Tunnel", certificate, metadata=[(NODE_KEY, "node1")]) == ACCEPTED
    with pytest.raises(IdentityWrong):
        call(ALLOWED_ON_GATEWAYS, "Heartbeat", certificate, pb.HeartbeatRequest(node_id="node2"))
    with pytest.raises(IdentityWrong):
        call(ALLOWED_ON_GATEWAYS, "Tunnel", certificate, metadata=[(NODE_KEY, "node2")])


def test_missing_expired_and_revoked_certificates_are_rejected():
    with pytest.raises(IdentityWrong):
        call(ALLOWED_ON_NODES, "RetrieveChunk", None)
    with pytest.raises(CertificateOver):
        call(ALLOWED_ON_NODES, "RetrieveChunk", make_certificate(NODE1, days_left=-1))
    with pytest.raises(CertificateRevoked):
        call(
            ALLOWED_ON_NODES,
            "RetrieveChunk",
            make_certificate(NODE1),
            refusal=CertificateRevoked(name="node1", serial="1"),
        )
