"""Get a new certificate for a node whose certificate has expired, for example after months without power.

The cluster port rejects expired certificates during the handshake. So the node calls the main port, where it originally
joined, and proves there that it has the private key. The request contains no secrets, and the node only accepts a
certificate from a CA that it already trusts.
"""

from __future__ import annotations

import asyncio
import ssl
from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import key_proof
from cloudgrpc.common.trust.certificate_authority import KEY_FILE
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.common.trust.gateway_credentials import WILDCARD_HOSTS, load_public_certificate
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.common.trust.join_record import read_join_record
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import JoinServiceStub

if TYPE_CHECKING:
    from cloudgrpc.common.trust.credentials import Credentials
    from cloudgrpc.config import Config

CALL_TIMEOUT_S = 20.0
NO_RESPONSE_CODES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


@dataclass(frozen=True)
class RejoinEndpoint:
    """A gateway's main port, the hostname in its certificate, and the CAs to trust (b"" for the system's)."""

    address: str
    name: str
    roots: bytes


async def rejoin(config: Config, credentials: Credentials) -> None:
    """Get a new certificate from the first endpoint that responds, and store it. Raises: CloudError."""
    csr = await asyncio.to_thread(credentials.create_csr)
    tls = credentials.tls
    request = pb.RejoinRequest(certificate=tls.certificate, csr=csr, signature=key_proof.sign(tls.key, csr))
    errors = []
    for endpoint in _list_endpoints(config, credentials):
        try:
            reply = await _call(endpoint, request)
        except grpc.aio.AioRpcError as failure:
            error = rpc.error_of(failure, endpoint.address)
            if failure.code() not in NO_RESPONSE_CODES:
                raise error from failure
            errors.append(error)
        else:
            await asyncio.to_thread(credentials.accept, reply.certificate, credentials.bundle)
            return
    raise errors[0]


async def _call(endpoint: RejoinEndpoint, request: pb.RejoinRequest) -> pb.RejoinResponse:
    trust = rpc.channel_credentials(rpc.Tls(b"", b"", endpoint.roots))
    options = [*rpc.CHANNEL_OPTIONS, rpc.as_named(endpoint.name)]
    async with grpc.aio.secure_channel(endpoint.address, trust, options=options) as channel:
        reply: pb.RejoinResponse = await JoinServiceStub(channel).Rejoin(request, timeout=CALL_TIMEOUT_S)
    return reply


def _list_endpoints(config: Config, credentials: Credentials) -> list[RejoinEndpoint]:
    """Return the endpoints to try.

    The main port may present either the cluster's own certificate or a public one, as a proxy does.
    """
    folder = config.data_folder / CERTS_FOLDER
    joined = read_join_record(folder)
    if joined is None:
        return [_build_configured_endpoint(config, credentials)]
    configured_hosts = [host for host, _ in rpc.places(config.node.gateways)] if config.node.gateways else []
    endpoints = [_build_configured_endpoint(config, credentials)] if (folder / KEY_FILE).exists() else []
    for host in dict.fromkeys([joined.host, *configured_hosts]):
        address = rpc.address(host, joined.port)
        endpoints += [
            RejoinEndpoint(address, GATEWAY_IDENTITY.host, credentials.bundle),
            RejoinEndpoint(address, host, b""),
        ]
    return endpoints


def _build_configured_endpoint(config: Config, credentials: Credentials) -> RejoinEndpoint:
    """Return the endpoint of the gateway that shares this node's settings."""
    host = "127.0.0.1" if config.gateway.host in WILDCARD_HOSTS else config.gateway.host
    address = rpc.address(host, config.gateway.port)
    if not config.tls.certificate_file:
        return RejoinEndpoint(address, GATEWAY_IDENTITY.host, credentials.bundle)
    root, name = load_public_certificate(config, credentials)
    return RejoinEndpoint(address, name, ssl.DER_cert_to_PEM_cert(root).encode())
