"""Check client certificates on ports that require them."""

from __future__ import annotations

import functools
import logging
import time
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network.rpc import NODE_KEY
from cloudgrpc.common.network.rpc_rules import load_rules
from cloudgrpc.common.servers.interceptors import wrap_with_check
from cloudgrpc.common.servers.rpc_outcomes import NODE_SERVICE, PREFIX
from cloudgrpc.common.trust.identity import GATEWAY, NODE, PresentedCertificate, describe
from cloudgrpc.core.nodes.peers import CURRENT_PEER, identify_visitor
from cloudgrpc.errors import CertificateOver, IdentityWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from cloudgrpc.errors import CloudError

    Context = grpc.aio.ServicerContext[Any, Any]
    # An alias for grpc.RpcMethodHandler, whose attributes are untyped.
    Handler = Any

log = logging.getLogger(__name__)

# The key of the client certificate in gRPC's auth context.
CERTIFICATE_KEY = "x509_pem_cert"

CERTIFICATE_CACHE_SIZE = 1024

# The roles of all machines in the cluster.
ALL_ROLES = frozenset({GATEWAY, NODE})

ONLY_GATEWAYS = frozenset({GATEWAY})
ONLY_NODES = frozenset({NODE})
# The roles allowed to call a NodeService method, keyed by the `callers` value of the method's rule.
ALLOWED_ON_GATEWAYS: Mapping[int, frozenset[str]] = {pb.Rule.NODE: ONLY_NODES}
ALLOWED_ON_NODES: Mapping[int, frozenset[str]] = {pb.Rule.MACHINE: ALL_ROLES}

# The client certificate of the current call, or None on ports that don't require one.
CALLER: ContextVar[PresentedCertificate | None] = ContextVar("caller", default=None)


class CertificateInterceptor(grpc.aio.ServerInterceptor):
    """Rejects callers whose certificate doesn't permit the call.

    `allowed` is `ALLOWED_ON_GATEWAYS` or `ALLOWED_ON_NODES`. NodeService methods that it doesn't cover can only be
    called by gateways. Any role can call other services, such as health. `refusal(certificate)` returns the error to
    reject an unexpired certificate with, or None to accept it.

    Must come after `ErrorInterceptor`, which converts this interceptor's errors to gRPC statuses.
    """

    def __init__(
        self,
        allowed: Mapping[int, frozenset[str]],
        refusal: Callable[[PresentedCertificate], Awaitable[CloudError | None]],
    ) -> None:
        self._allowed = allowed
        self._refusal = refusal

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        if handler is None:
            return None
        method = str(details.method)

        async def check(request: object, context: Context) -> None:
            await self._check(method, request, context)

        return wrap_with_check(check, handler)

    async def _check(self, method: str, request: object, context: Context) -> None:
        """Check the caller's certificate and set CALLER.

        Raises: IdentityWrong, CertificateOver, and the error that `refusal` returns.
        """
        CURRENT_PEER.set(identify_visitor(context.peer()))
        name = method.removeprefix(NODE_SERVICE)
        roles = ALL_ROLES
        if name != method:
            roles = self._allowed.get(load_rules()[method.removeprefix(PREFIX)].callers, ONLY_GATEWAYS)
        presented = get_peer_certificate(context)
        if presented is None or presented.identity.role not in roles:
            identity = presented.identity.host if presented else "none from this cluster"
            raise _log_rejection(context, IdentityWrong(method=name, needed=_format_role_names(roles), shown=identity))
        # The certificate may have expired since the connection was opened.
        if presented.expires_at < time.time():
            raise _log_rejection(context, CertificateOver(name=presented.identity.host, serial=presented.serial))
        if error := await self._refusal(presented):
            raise _log_rejection(context, error)
        claimed_node_id = get_claimed_node_id(request, context) if roles == ONLY_NODES else ""
        if roles == ONLY_NODES and claimed_node_id != presented.identity.name:
            needed = f"node {claimed_node_id!r} (named in the request)"
            raise _log_rejection(context, IdentityWrong(method=name, needed=needed, shown=presented.identity.host))
        CALLER.set(presented)


def get_claimed_node_id(request: object, context: Context) -> str:
    """Return the ID of the node a call claims to come from. Streaming calls send it in the metadata."""
    in_metadata = next((value for key, value in context.invocation_metadata() or () if key == NODE_KEY), "")
    return str(getattr(request, "node_id", in_metadata))


def get_peer_certificate(context: Context) -> PresentedCertificate | None:
    """Return the caller's certificate, or None if it didn't present one from this cluster."""
    pem = next(iter(context.auth_context().get(CERTIFICATE_KEY, ())), b"")
    return _parse_certificate(bytes(pem)) if pem else None


@functools.lru_cache(CERTIFICATE_CACHE_SIZE)
def _parse_certificate(pem: bytes) -> PresentedCertificate | None:
    from cryptography import x509

    return describe(x509.load_pem_x509_certificate(pem))


def _log_rejection(context: Context, error: CloudError) -> CloudError:
    log.warning("rejected %s: %s", context.peer(), error)
    return error


def _format_role_names(roles: frozenset[str]) -> str:
    return " or ".join(f"a {role}" for role in sorted(roles))
