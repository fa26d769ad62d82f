"""Tell the proxy whether to send requests to this gateway."""

from __future__ import annotations

import asyncio
import http.client
import time
from contextlib import closing, suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.config import Config

IN_SERVICE_PATH = "/in-service"
CALL_S = 5.0
NOTICE_S = 2.0  # the proxy asks every second
DRAIN_S = 60.0  # two photos on a slow line, and less than the 90 s after which systemd kills
NODES_S = 7.0  # two probes; then the first gateway serves without the nodes


class Rotation:
    """A gateway is in service when it has reached the nodes, until it is told to stop.

    So a further gateway whose port for nodes is closed in the firewall stays idle, and fails no request.
    """

    def __init__(self, config: Config, nodes: Nodes, stop: asyncio.Event) -> None:
        self._config = config
        self._nodes = nodes
        self._stop = stop
        self._began = time.monotonic()
        self._is_watched = False

    async def is_in_service(self) -> bool:
        self._is_watched = True
        if self._stop.is_set():
            return False
        if self._config.gateway.number == 1 and time.monotonic() - self._began > NODES_S:
            return True
        with suppress(CloudError):
            return await self._nodes.have_all_answered()
        return False

    async def drained(self, is_busy: Callable[[], bool]) -> None:
        """Return when the proxy knows that the gateway stops. If another one serves, wait for running requests."""
        await self._stop.wait()
        count = self._config.gateway.processes
        deadline = time.monotonic() + DRAIN_S
        if self._is_watched:
            await asyncio.sleep(NOTICE_S)
        if count > 1 and len(await asyncio.to_thread(idle_gateways, self._config)) < count:
            while is_busy() and time.monotonic() < deadline:  # noqa: ASYNC110 - no event says that a port is idle
                await asyncio.sleep(0.1)


def idle_gateways(config: Config) -> list[int]:
    """Return the numbers of this machine's gateways to which the proxy sends no requests."""
    return [number for number, host in enumerate(config.gateway.hosts, 1) if not _is_in_service(host, config.http.port)]


def _is_in_service(host: str, port: int) -> bool:
    with suppress(OSError, http.client.HTTPException), closing(http.client.HTTPConnection(host, port, CALL_S)) as line:
        line.request("GET", IN_SERVICE_PATH)
        return line.getresponse().status == 200
    return False
