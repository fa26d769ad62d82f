"""Serve the standard gRPC health and reflection services, for load balancers and grpcurl users."""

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

    from cloudgrpc.core.monitoring.readiness import ReadinessResult

log = logging.getLogger(__name__)

INTERVAL_S = 1.0

# In the gRPC health protocol, an empty service name means the whole process.
WHOLE_PROCESS = ""

PACKAGE = pb.DESCRIPTOR.package
WRITE_SERVICES = (f"{PACKAGE}.FileService", f"{PACKAGE}.UploadService")
STATUSES = {True: HealthCheckResponse.SERVING, False: HealthCheckResponse.NOT_SERVING}


class HealthReporter:
    """Reports the current health of each service.

    `look` returns the readiness of the process, and `services` lists the full service names. The services in
    `WRITE_SERVICES`, and the process as a whole, are only healthy while files can be written.
    """

    def __init__(self, look: Callable[[], Awaitable[ReadinessResult]], services: Collection[str]) -> None:
        self._look = look
        self._services = services
        self._health = health.aio.HealthServicer()

    def add_to(self, server: grpc.aio.Server) -> None:
        """Add the health service to the server, and enable reflection for all services."""
        health_pb2_grpc.add_HealthServicer_to_server(self._health, server)
        names = [*self._services, health.SERVICE_NAME, reflection.SERVICE_NAME]
        reflection.enable_server_reflection(names, server)

    async def run(self) -> NoReturn:
        """Update the statuses every second until cancelled."""
        while True:
            try:
                await self.update_statuses()
            except Exception:
                log.exception("health check failed; will retry")
            await asyncio.sleep(INTERVAL_S)

    async def update_statuses(self) -> None:
        """Update the status of every service once."""
        ready = await self._look()
        for name in (WHOLE_PROCESS, *self._services):
            is_serving = ready.can_answer and (ready.can_write or name not in {WHOLE_PROCESS, *WRITE_SERVICES})
            await self._health.set(name, STATUSES[is_serving])

    async def stop(self) -> None:
        """Report every service as not serving from now on."""
        await self._health.enter_graceful_shutdown()


def full_service_names(*names: str) -> list[str]:
    """Return the full names of the given services, or of all services if none are given."""
    return [f"{PACKAGE}.{name}" for name in names or pb.DESCRIPTOR.services_by_name]
