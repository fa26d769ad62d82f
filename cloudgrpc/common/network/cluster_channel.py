"""Maintain a gRPC channel to another machine in the cluster, and replace it when this machine's certificate changes.

Calls in progress finish on the old channel.
"""

from __future__ import annotations

import asyncio
import logging
import time
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc, tls_diagnosis
from cloudgrpc.common.system.shielding import run_shielded

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.network.rpc import Tls
    from cloudgrpc.errors import CloudError

    Channel = grpc.aio.Channel

log = logging.getLogger(__name__)

# How often to check whether this machine's certificate has changed.
CERTIFICATE_CHECK_INTERVAL_S = 0.5

# How long a replaced channel stays open, so that its calls can finish.
CLOSE_GRACE_S = 900.0

# How long the result of a TLS diagnosis is cached.
DIAGNOSIS_CACHE_S = 10.0


class ClusterChannel[Calls]:
    """A gRPC channel to one machine in the cluster. Must be created inside a running event loop.

    `calls(channel)` returns an object with a method for each RPC, such as a stub.

    `current_tls` is called repeatedly, and returns this machine's key, certificate and trusted CAs. None means
    plaintext.

    `expected`: the name that the other machine's certificate must contain.
    """

    def __init__(
        self,
        host: str,
        port: int,
        calls: Callable[[Channel], Calls],
        *,
        current_tls: Callable[[], Tls] | None = None,
        expected: str = "",
        options: Sequence[tuple[str, Any]] = rpc.CLUSTER_CHANNEL_OPTIONS,
    ) -> None:
        self._host = host
        self._port = port
        self.address = rpc.address(host, port)
        self._make_calls = calls
        self._current_tls = current_tls
        self._expected = expected
        self._options = options
        self._closing: set[asyncio.Task[None]] = set()
        # The result of the latest TLS diagnosis.
        self._diagnosis: asyncio.Future[CloudError | None] | None = None
        self._diagnosed_at = -DIAGNOSIS_CACHE_S
        self._next_check_at = time.monotonic() + CERTIFICATE_CHECK_INTERVAL_S
        self._tls = current_tls() if current_tls else None
        self._channel = self._open_channel()
        self._calls = calls(self._channel)

    @property
    def calls(self) -> Calls:
        """Return the stub for the current channel.

        Use it immediately, with no await in between, because the channel may be replaced.
        """
        if self._current_tls and time.monotonic() >= self._next_check_at:
            self._next_check_at = time.monotonic() + CERTIFICATE_CHECK_INTERVAL_S
            if (tls := self._current_tls()) != self._tls:
                self._retire_channel()
                self._tls = tls
                self._channel = self._open_channel()
                self._calls = self._make_calls(self._channel)
        return self._calls

    async def diagnose_failure(self, failure: grpc.aio.AioRpcError) -> CloudError | None:
        """Return the TLS problem that made a call fail, or None if it failed for another reason."""
        if failure.code() is not grpc.StatusCode.UNAVAILABLE or not tls_diagnosis.is_diagnosable(
            failure.details() or ""
        ):
            return None
        # Concurrent failures share one diagnosis, because it ties up a thread for seconds.
        is_recent = time.monotonic() - self._diagnosed_at < DIAGNOSIS_CACHE_S
        if self._diagnosis is None or (self._diagnosis.done() and not is_recent):
            self._diagnosed_at = time.monotonic()
            diagnosis = asyncio.to_thread(tls_diagnosis.diagnose, self._host, self._port, self._tls, self._expected)
            self._diagnosis = asyncio.ensure_future(diagnosis)
        return await run_shielded(self._diagnosis)

    async def reconnect(self) -> None:
        """Cancel the calls in progress, and use a new connection for later calls."""
        old = self._channel
        self._channel = self._open_channel()
        self._calls = self._make_calls(self._channel)
        await old.close()

    async def close(self) -> None:
        """Close the channel and all replaced channels, and cancel their calls."""
        for task in self._closing:
            task.cancel()
        await asyncio.gather(*self._closing, return_exceptions=True)
        await self._channel.close()

    def _open_channel(self) -> Channel:
        # Don't share a connection with other channels to this address. Otherwise, after a failed connection attempt,
        # gRPC would make a new channel wait too.
        options = [*self._options, ("grpc.use_local_subchannel_pool", 1)]
        if self._tls is None:
            return grpc.aio.insecure_channel(self.address, options=options)
        credentials = rpc.channel_credentials(self._tls)
        return grpc.aio.secure_channel(self.address, credentials, options=[*options, rpc.as_named(self._expected)])

    def _retire_channel(self) -> None:
        log.debug("reconnecting to %s with the current certificate", self.address)
        task = asyncio.create_task(self._channel.close(CLOSE_GRACE_S))
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)
