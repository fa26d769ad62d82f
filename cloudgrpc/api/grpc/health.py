"""Serve gRPC's standard health checks and reflection, for load balancers and for people with grpcurl."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, NoReturn

from grpc_health.v1 import health, health_pb2_grpc
from grpc_health.v1.health_pb2 import HealthCheckResponse
from grpc_reflection.v1alpha import reflection

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    import grpc

    from cloudgrpc.actions.monitoring.readiness import Ready

log = logging.getLogger(__name__)

EVERY_S = 1.0

# In gRPC's health protocol, the empty name stands for the whole process.
ALL = ""

PACKAGE = pb.DESCRIPTOR.package
WRITING = (f"{PACKAGE}.FileService", f"{PACKAGE}.UploadService")
STATUSES = {True: HealthCheckResponse.SERVING, False: HealthCheckResponse.NOT_SERVING}


class HealthReporter:
    """Report for each service whether it works now.

    `look` returns what the process can do. `services`: their full names. Those in WRITING, and the process as a whole,
    count as working only while files can be written.
    """

    def __init__(self, look: Callable[[], Awaitable[Ready]], services: Collection[str]) -> None:
        self._look = look
        self._services = services
        self._health = health.aio.HealthServicer()

    def add_to(self, server: grpc.aio.Server) -> None:
        """Add the health service to the server, and reflection of all its services."""
        health_pb2_grpc.add_HealthServicer_to_server(self._health, server)
        names = [*self._services, health.SERVICE_NAME, reflection.SERVICE_NAME]
        reflection.enable_server_reflection(names, server)

    async def run(self) -> NoReturn:
        """Update the statuses every second until cancelled."""
        while True:
            try:
                await self.beat()
            except Exception:
                log.exception("health check failed; will retry")
            await asyncio.sleep(EVERY_S)

    async def beat(self) -> None:
        """Update the status of every service once."""
        ready = await self._look()
        for name in (ALL, *self._services):
            serves = ready.can_answer and (ready.can_write or name not in {ALL, *WRITING})
            await self._health.set(name, STATUSES[serves])

    async def stop(self) -> None:
        """Report from now on that nothing works."""
        await self._health.enter_graceful_shutdown()


def services_of(*names: str) -> list[str]:
    """Return the full names of these services, or of all services without arguments."""
    return [f"{PACKAGE}.{name}" for name in names or pb.DESCRIPTOR.services_by_name]
