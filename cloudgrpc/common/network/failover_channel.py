"""A client channel to several gateways in a cluster. It uses one gateway until that fails, then switches to the
next.
"""

from __future__ import annotations

import enum
import functools
import threading
import time
from typing import TYPE_CHECKING, Any, cast

import grpc
from grpc_health.v1 import health_pb2, health_pb2_grpc

from cloudgrpc.common.network import rpc, rpc_rules, tls_diagnosis
from cloudgrpc.errors import Overloaded

if TYPE_CHECKING:
    from collections.abc import Mapping

PROBE_TIMEOUT_S = 3.0

# The grace period for a gateway that has just come back, which looks unreachable until gRPC reconnects.
RECONNECT_GRACE_S = 3.0

# The idle time after which the gateway is probed again, so that writes aren't sent to a gateway that has disappeared.
IDLE_PROBE_S = 5.0

# The service to probe. It reports SERVING as long as the gateway can reach its database.
PROBED_SERVICE = "cloudstorage.AuthService"

UNREACHABLE_CODES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class GatewayProbeResult(enum.IntEnum):
    """The result of a probe. If no gateway is serving, the one with the highest state gives the most useful error."""

    ABSENT = 0
    SLOW = 1
    ANSWERING = 2
    SERVING = 3


class FailoverChannel:
    """Implements the parts of `grpc.Channel` that stubs need. `channels`: keyed by address, in order of preference."""

    def __init__(self, channels: Mapping[str, grpc.Channel]) -> None:
        self.channels = channels
        # The address of the current gateway.
        self.address = next(iter(channels))
        self._trusted_until_s = 0.0
        self._has_failed = False
        self._state = GatewayProbeResult.ABSENT
        self._lock = threading.Lock()
        self.unary_unary = functools.partial(_UnaryMethod, self, "unary_unary")
        self.unary_stream = functools.partial(_Method, self, "unary_stream")
        self.stream_unary = functools.partial(_Method, self, "stream_unary")

    def choose_address(self) -> str:
        """Return the address for the next call, probing the gateways first after a failure or idle period."""
        with self._lock:
            if self._has_failed or time.monotonic() >= self._trusted_until_s:
                # Clear the flag first, so that a failure during the probes isn't lost.
                self._has_failed = False
                self._switch_to_best()
            self._trusted_until_s = time.monotonic() + IDLE_PROBE_S
            return self.address

    def record_failure(self, failure: grpc.Call) -> None:
        """Make the next call choose a gateway again, if this failure may be specific to the current one."""
        if rpc.get_effective_status(failure) in UNREACHABLE_CODES:
            self._has_failed = True

    def close(self) -> None:
        for channel in self.channels.values():
            channel.close()

    def _switch_to_best(self) -> None:
        """Probe the gateways, and switch to the best one.

        If a gateway was serving at the last probe but none is now, keep probing for up to `RECONNECT_GRACE_S`.
        """
        until_s = time.monotonic() + (RECONNECT_GRACE_S if self._state is GatewayProbeResult.SERVING else 0)
        while True:
            self.address, self._state = self._find_best()
            if self._state is GatewayProbeResult.SERVING or time.monotonic() >= until_s:
                return
            time.sleep(0.2)

    def _find_best(self) -> tuple[str, GatewayProbeResult]:
        """Return the best gateway's address and state.

        The current gateway is probed first, followed by the others until one is serving.
        """
        states = {}
        for address in sorted(self.channels, key=lambda address: address != self.address):
            states[address] = _probe(self.channels[address])
            if states[address] is GatewayProbeResult.SERVING:
                break
        return max(states.items(), key=lambda found: found[1])


class _Method:
    """An RPC that is sent to the current gateway."""

    def __init__(self, owner: FailoverChannel, kind: str, path: str, **options: Any) -> None:
        self._owner = owner
        self._at = {address: getattr(channel, kind)(path, **options) for address, channel in owner.channels.items()}

    def __call__(self, request: object, **options: Any) -> Any:
        return self._at[self._owner.choose_address()](request, **options)

    def future(self, request: object, **options: Any) -> Any:
        return self._at[self._owner.choose_address()].future(request, **options)


class _UnaryMethod(_Method):
    """An RPC that is retried on another gateway if it's read-only or was never started."""

    def __call__(self, request: object, **options: Any) -> Any:
        return self.with_call(request, **options)[0]

    def with_call(self, request: object, **options: Any) -> Any:
        untried = dict(self._at)
        address = self._owner.choose_address()
        while True:
            try:
                return untried.pop(address).with_call(request, **options)
            except grpc.RpcError as error:
                failure = cast("grpc.Call", error)
                self._owner.record_failure(failure)
                if not can_retry(failure, request):
                    raise
                address = self._owner.choose_address()
                if address not in untried:
                    raise


def can_retry(failure: grpc.Call, request: object) -> bool:
    """Return whether a call can be retried: it was never sent or started, or it's read-only and got no response."""
    if isinstance(rpc.error_of(failure, peer=""), Overloaded):
        return True
    is_unsent = (failure.details() or "").startswith(tls_diagnosis.NEVER_CONNECTED)
    return rpc.get_effective_status(failure) in UNREACHABLE_CODES and (is_unsent or rpc_rules.is_read_only(request))


def _probe(channel: grpc.Channel) -> GatewayProbeResult:
    """Query a gateway's health service and classify the result. ANSWERING means reachable but not serving."""
    try:
        reply = health_pb2_grpc.HealthStub(channel).Check(
            health_pb2.HealthCheckRequest(service=PROBED_SERVICE), PROBE_TIMEOUT_S
        )
    except grpc.RpcError as error:
        failure = cast("grpc.Call", error)
        if failure.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            return GatewayProbeResult.SLOW
        has_responded = rpc.get_effective_status(failure) not in UNREACHABLE_CODES or tls_diagnosis.is_diagnosable(
            failure.details() or ""
        )
        return GatewayProbeResult.ANSWERING if has_responded else GatewayProbeResult.ABSENT
    return (
        GatewayProbeResult.SERVING
        if reply.status == health_pb2.HealthCheckResponse.SERVING
        else GatewayProbeResult.ANSWERING
    )
