"""Collect each gateway component's background tasks, admin warnings and shutdown step."""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.actions.maintenance import MaintenanceTask


class ComponentRegistry:
    """The scheduler, the status and the shutdown all find their components here."""

    def __init__(self) -> None:
        self.tasks: dict[str, MaintenanceTask] = {}
        self.process_tasks: dict[str, MaintenanceTask] = {}
        self._warning_sources: list[Callable[[], Awaitable[list[AdminWarning]]]] = []
        self._shutdown = AsyncExitStack()

    def add(
        self,
        tasks: Mapping[str, MaintenanceTask] | None = None,
        *,
        process_tasks: Mapping[str, MaintenanceTask] | None = None,
        warnings: Callable[[], Awaitable[list[AdminWarning]]] | None = None,
        close: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Register a component that has just been created.

        If a machine runs several gateway processes, each runs the `process_tasks`, but only the first runs the `tasks`.
        Admins see a task's name when it fails.
        """
        for registered, new in ((self.tasks, tasks), (self.process_tasks, process_tasks)):
            for name, task in (new or {}).items():
                if name in self.tasks or name in self.process_tasks:
                    raise ValueError(f"two maintenance tasks are called {name!r}")
                registered[name] = task
        if warnings:
            self._warning_sources.append(warnings)
        if close:
            self._shutdown.push_async_callback(close)

    async def get_warnings(self) -> list[AdminWarning]:
        return [warning for source in self._warning_sources for warning in await source()]

    async def close(self) -> None:
        """Close the components, newest first, so that none is closed while another still uses it."""
        await self._shutdown.aclose()
