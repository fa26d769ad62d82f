"""Tell the reverse proxy whether to send requests to this gateway.

The proxy polls each gateway's readiness check, and balances requests across those that pass. When a gateway is told to
stop, it first fails the check, and then rejects new requests while it finishes the running ones (connection draining).
This lets gateways restart one at a time without failing any requests.
"""

from __future__ import annotations

import asyncio
import http.client
import logging
import os
import threading
import time
from contextlib import closing, suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError, DatabaseUnavailable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from cloudgrpc.common.servers.health import HealthReporter
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.monitoring.readiness import ReadinessCheck
    from cloudgrpc.gateway.actions.nodes.gateway_list import GatewayList
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry

log = logging.getLogger(__name__)

IN_SERVICE_PATH = "/in-service"
CHECK_TIMEOUT_S = 5.0

# Long enough for the proxy, which checks every second, to notice that a gateway is out of service.
PROXY_DETECTION_S = 2.0

# How long in-flight requests have to finish. It's enough for two photos on a slow connection, and less than the 90 s
# after which systemd kills a service.
DRAIN_TIMEOUT_S = 60.0

# How long a stopping gateway waits for the database to say whether other gateways are serving.
WITHDRAW_TIMEOUT_S = 3.0

# How much longer it waits for that response after draining, before exiting without it.
HUNG_DATABASE_S = 15.0

# How long the first gateway waits for the nodes before serving without them. It's enough for two probes.
NODE_WAIT_S = 7.0


class ProxyReadiness:
    """Decides whether this gateway is in service: after it has reached the nodes and until it's told to stop.

    If a firewall blocks an additional gateway's cluster port, that gateway stays idle instead of failing requests.
    """

    def __init__(
        self,
        config: Config,
        nodes: NodeRegistry,
        gateways: GatewayList,
        readiness: ReadinessCheck,
        stop: asyncio.Event,
        *,
        health: HealthReporter,
    ) -> None:
        self._config = config
        self._nodes = nodes
        self._gateways = gateways
        self._readiness = readiness
        self._health = health
        self._stop = stop
        self._started_s = time.monotonic()
        self._is_watched_by_proxy = False

    async def is_in_service(self) -> bool:
        """Answer the proxy's readiness check."""
        self._is_watched_by_proxy = True
        if self._stop.is_set():
            return False
        # One gateway has to serve even while nodes are down, or the whole server would be unreachable.
        is_first_gateway = self._config.gateway.number == 1
        if is_first_gateway and time.monotonic() - self._started_s > NODE_WAIT_S:
            return True
        try:
            return await self._nodes.have_all_responded()
        except CloudError:
            return False

    async def wait_until_drained(self, *drains: Callable[[], Awaitable[None]]) -> None:
        """Wait until the gateway is told to stop, the proxy has noticed, and running requests have finished.

        Each of `drains` waits for the requests that one server is running when it's called.
        """
        await self._stop.wait()
        deadline = time.monotonic() + DRAIN_TIMEOUT_S
        self._readiness.is_stopping = True
        withdrawal = asyncio.create_task(self._gateways.withdraw())
        # Unlike `asyncio.timeout`, this doesn't wait for a stuck transaction to be cancelled.
        await asyncio.wait([withdrawal], timeout=WITHDRAW_TIMEOUT_S)
        await self._drain(drains, deadline)
        _exit_if_stuck(withdrawal)

    async def _drain(self, drains: Sequence[Callable[[], Awaitable[None]]], deadline: float) -> None:
        has_remote_gateway = self._has_remote_gateway()
        may_have_load_balancer = has_remote_gateway and bool(self._config.http.port)
        if self._is_watched_by_proxy or may_have_load_balancer:
            await asyncio.sleep(PROXY_DETECTION_S)
        # If there's no other gateway, waiting for in-flight requests would only prolong the outage for everyone else.
        if not (has_remote_gateway or await self._is_local_gateway_in_service()):
            return
        # Fail the gRPC health check first, because a rejected client uses it to choose its next gateway.
        await self._health.stop()
        self._readiness.is_draining = True
        with suppress(TimeoutError):
            async with asyncio.timeout(deadline - time.monotonic()):
                await asyncio.gather(*(drain() for drain in drains))

    def _has_remote_gateway(self) -> bool:
        hostnames = self._gateways.serving_hosts.copy()
        if self._config.gateway.processes > 1:
            # This server's other gateways are asked directly, because one may be running without being in service.
            hostnames.discard(self._gateways.hostname)
        return bool(hostnames)

    async def _is_local_gateway_in_service(self) -> bool:
        gateway_count = self._config.gateway.processes
        if gateway_count <= 1:
            return False
        idle = await asyncio.to_thread(idle_gateways, self._config)
        return len(idle) < gateway_count


def _exit_if_stuck(database_call: asyncio.Task[bool]) -> None:
    """End the process unless this call succeeds soon. A clean shutdown would wait forever for a hung database."""

    def exit_now() -> None:
        log.error("stopping without waiting for the database, because it isn't responding")
        os._exit(DatabaseUnavailable.exit_code)

    def cancel_on_success(call: asyncio.Task[bool]) -> None:
        # A call can fail on a new connection while the older connections still hang.
        if not call.cancelled() and call.result():
            timer.cancel()

    # Use a thread, because closing the database blocks the event loop.
    timer = threading.Timer(HUNG_DATABASE_S, exit_now)
    timer.daemon = True
    timer.start()
    database_call.add_done_callback(cancel_on_success)


def idle_gateways(config: Config) -> list[int]:
    """Return the numbers of the gateways on this machine that the proxy isn't sending requests to."""
    numbered_hosts = enumerate(config.gateway.hosts, start=1)
    return [number for number, host in numbered_hosts if not _passes_check(host, config.http.port)]


def _passes_check(host: str, port: int) -> bool:
    # This loopback request avoids `http_transport`, which every gateway would have to import just to shut down.
    try:
        with closing(http.client.HTTPConnection(host, port, timeout=CHECK_TIMEOUT_S)) as connection:
            connection.request("GET", IN_SERVICE_PATH)
            return connection.getresponse().status == http.HTTPStatus.OK
    except OSError, http.client.HTTPException:
        return False
