"""Check the certificates of callers, on ports where every caller must present one."""

from __future__ import annotations

import functools
import inspect
import logging
import time
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.core.nodes.peers import VISITOR, visitor_of
from cloudgrpc.errors import CertificateOver, IdentityWrong
from cloudgrpc.network.rpc import NODE_KEY
from cloudgrpc.trust.ca_bundle import issuer_id
from cloudgrpc.trust.identity import GATEWAY, NODE, PresentedCertificate, identity_of, serial_of

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from cloudgrpc.errors import CloudError

    Context = grpc.aio.ServicerContext[Any, Any]
    Handler = Any  # grpc.RpcMethodHandler, whose attributes have no types

log = logging.getLogger(__name__)

NODE_SERVICE = "/cloudstorage.NodeService/"
CERTIFICATE = "x509_pem_cert"  # gRPC's name for the property
MAX_KNOWN = 1024

ANYBODY = frozenset({GATEWAY, NODE})  # every machine of the cluster
ONLY_GATEWAYS, ONLY_NODES = frozenset({GATEWAY}), frozenset({NODE})
# The roles that may call methods of NodeService, at gateways and at nodes. At a gateway, a node may speak only for
# itself. At another node, it may read chunks but change nothing.
AT_GATEWAYS: Mapping[str, frozenset[str]] = dict.fromkeys(
    ("RegisterNode", "Heartbeat", "RenewCertificate", "Tunnel"), ONLY_NODES
)
AT_NODES: Mapping[str, frozenset[str]] = {"RetrieveChunk": ANYBODY}


# The certificate of the current call's caller; None on ports that do not require one.
CALLER: ContextVar[PresentedCertificate | None] = ContextVar("caller", default=None)


class Identities(grpc.aio.ServerInterceptor):
    """Refuse callers whose certificate does not allow the call.

    `allowed`: by method of NodeService, the roles that may call it. Only gateways may call its other methods. Every
    role may call other services, such as health. `refusal(certificate)` returns why a certificate is refused although
    it has not expired, or None. Must come after ErrorsToStatuses, which turns the errors of this interceptor into
    statuses.
    """

    def __init__(
        self,
        allowed: Mapping[str, frozenset[str]],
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

        kinds = {False: "unary", True: "stream"}
        kind = f"{kinds[handler.request_streaming]}_{kinds[handler.response_streaming]}"
        return handler._replace(**{kind: _preceded_by(check, getattr(handler, kind))})

    async def _check(self, method: str, request: object, context: Context) -> None:
        """Check the caller's certificate and set CALLER.

        Raises: IdentityWrong, CertificateOver, and the error that `refusal` returns.
        """
        VISITOR.set(visitor_of(context.peer(), "", "", behind_proxy=False))
        name = method.removeprefix(NODE_SERVICE)
        roles = self._allowed.get(name, ONLY_GATEWAYS) if name != method else ANYBODY
        presented = shown_by(context)
        if presented is None or presented.identity.role not in roles:
            identity = presented.identity.host if presented else "none from this cluster"
            raise _logged(context, IdentityWrong(method=name, needed=_role_names(roles), shown=identity))
        if presented.expires_at < time.time():  # it expired after the connection began
            raise _logged(context, CertificateOver(name=presented.identity.host, serial=presented.serial))
        if error := await self._refusal(presented):
            raise _logged(context, error)
        named_node = node_named(request, context) if roles == ONLY_NODES else ""
        if roles == ONLY_NODES and named_node != presented.identity.name:
            needed = f"node {named_node!r}, which the request names"
            raise _logged(context, IdentityWrong(method=name, needed=needed, shown=presented.identity.host))
        CALLER.set(presented)


def node_named(request: object, context: Context) -> str:
    """Return the node for which a call speaks. A stream of requests names it in the metadata."""
    in_metadata = next((value for key, value in context.invocation_metadata() or () if key == NODE_KEY), "")
    return str(getattr(request, "node_id", in_metadata))


def shown_by(context: Context) -> PresentedCertificate | None:
    """Return the certificate that the caller presented, or None if it has none of this cluster."""
    pem = next(iter(context.auth_context().get(CERTIFICATE, ())), b"")
    return _read(bytes(pem)) if pem else None


@functools.lru_cache(MAX_KNOWN)
def _read(pem: bytes) -> PresentedCertificate | None:
    from cryptography import x509

    certificate = x509.load_pem_x509_certificate(pem)
    identity = identity_of(certificate)
    if identity is None:
        return None
    since, until = (
        int(moment.timestamp()) for moment in (certificate.not_valid_before_utc, certificate.not_valid_after_utc)
    )
    return PresentedCertificate(identity, serial_of(certificate), issuer_id(certificate), since, until)


def _logged(context: Context, error: CloudError) -> CloudError:
    log.warning("refused %s: %s", context.peer(), error)
    return error


def _role_names(roles: frozenset[str]) -> str:
    return " or ".join(f"a {role}" for role in sorted(roles))


def _preceded_by(
    check: Callable[[object, Context], Awaitable[None]], behaviour: Callable[..., Any]
) -> Callable[..., Any]:
    """Return a behaviour that awaits `check` before the given one."""
    if inspect.isasyncgenfunction(behaviour):

        async def streaming(request: object, context: Context) -> AsyncIterator[object]:
            await check(request, context)
            async for answer in behaviour(request, context):
                yield answer

        return streaming

    async def answering(request: object, context: Context) -> object:
        await check(request, context)
        answer = behaviour(request, context)
        return await answer if inspect.isawaitable(answer) else answer

    return answering
