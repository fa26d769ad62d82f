"""A session that retries requests after rate limiting and dropped connections."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from cloudgrpc.client.session import CALL_TIMEOUT_S, Reply, Request, Session
from cloudgrpc.client.transfers.retries import STOP, Calls

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.client.outages import OutageWaiter
    from cloudgrpc.client.session import Gateway
    from cloudgrpc.errors import CloudError


class RetryingSession(Session):
    """A session that retries a request only when doing so can't apply a change twice."""

    def __init__(self, gateway: Gateway, token: str, outages: OutageWaiter) -> None:
        super().__init__(gateway, token)
        self.outages = outages

    def call(
        self,
        method: grpc.UnaryUnaryMultiCallable[Request, Reply],
        request: Request,
        timeout_s: float = CALL_TIMEOUT_S,
        *,
        is_repeatable: bool = False,
    ) -> Reply:
        """Call a method, retrying after rate limiting, overload or a dropped connection.

        After a dropped connection, a request is only retried if it's read-only, was never sent, or `is_repeatable` says
        that the caller can handle the change being received twice. `STOP` contains the event that a cancelled transfer
        sets to interrupt this thread's wait.
        """
        return Calls(outages=self.outages, stop=STOP.get(None)).call_with_retries(
            lambda: self.gateway.call(method, request, timeout_s),
            faults=(),
            may_repeat=lambda error: is_repeatable or _is_safe_to_retry(request, error),
        )


def _is_safe_to_retry(request: object, error: CloudError) -> bool:
    # Imported lazily because it's slow to import.
    from cloudgrpc.common.network.failover_channel import can_retry

    return can_retry(cast("grpc.Call", error.__cause__), request)
