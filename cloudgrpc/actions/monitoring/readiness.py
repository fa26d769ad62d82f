"""Report whether this gateway can serve requests now, for load balancers and monitoring."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.actions.single_flight import SingleFlight
from cloudgrpc.core.monitoring.concerns import NoWrites
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes

# How long the readiness check waits for the database.
PATIENCE_S = 3.0


@dataclass(frozen=True)
class Ready:
    """The result of a readiness check.

    `troubles` lists the reasons why the gateway can't respond or write. It's empty if the gateway can do both.
    """

    can_answer: bool
    can_write: bool
    troubles: list[str] = field(default_factory=list)


class Readiness:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._asking = SingleFlight(self._look, PATIENCE_S)

    async def look(self) -> Ready:
        """Check readiness, returning within `PATIENCE_S` even if the database hangs."""
        try:
            return await self._asking.ask()
        except TimeoutError:
            return Ready(False, False, [f"The database didn't respond within {PATIENCE_S:g} s."])

    async def close(self) -> None:
        await self._asking.close()

    async def _look(self) -> Ready:
        """Check that the database responds and that enough nodes accept new chunks for a write quorum."""
        try:
            takers = len(await self._nodes.takers())
            (_, quorum) = await self._nodes.copies()
        except CloudError as error:
            return Ready(False, False, [str(error)])
        if takers < quorum:
            return Ready(True, False, [str(NoWrites(takers=takers, quorum=quorum))])
        return Ready(True, True)
