"""Report whether this gateway can serve requests now, for load balancers and monitoring."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.core.monitoring.admin_warnings import WriteQuorumLost
from cloudgrpc.core.monitoring.readiness import ReadinessResult
from cloudgrpc.errors import CloudError, MasterKeyMissing
from cloudgrpc.gateway.meta.db_errors import hide_connection_details

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry

# How long the readiness check waits for the database.
PATIENCE_S = 3.0


class ReadinessCheck:
    def __init__(self, nodes: NodeRegistry, list_missing_keys: Callable[[], list[str]]) -> None:
        self._list_missing_keys = list_missing_keys
        self.is_stopping = False
        # Whether new requests are rejected. That starts after `is_stopping`, once the proxy has had time to notice.
        self.is_draining = False
        self._nodes = nodes
        self._shared_check = SingleFlight(self._run_check, PATIENCE_S)

    async def check(self) -> ReadinessResult:
        """Check readiness, returning within `PATIENCE_S` even if the database hangs."""
        if self.is_stopping:
            return ReadinessResult(False, False, ["The gateway is shutting down."])
        try:
            return await self._shared_check.get_result()
        except TimeoutError:
            return ReadinessResult(False, False, [f"The database didn't respond within {PATIENCE_S:g} s."])

    async def close(self) -> None:
        await self._shared_check.close()

    async def _run_check(self) -> ReadinessResult:
        """Check that the database responds, no master key is missing, and enough nodes accept new chunks."""
        try:
            writable_nodes = len(await self._nodes.find_writable_nodes())
            (_, quorum) = await self._nodes.copy_counts()
        except CloudError as error:
            return ReadinessResult(False, False, [str(hide_connection_details(error))])
        if missing := self._list_missing_keys():
            # The gateway can still respond, so that load balancers keep sending it admins' requests.
            return ReadinessResult(True, False, [str(MasterKeyMissing(key_id=key_id)) for key_id in missing])
        if writable_nodes < quorum:
            return ReadinessResult(True, False, [str(WriteQuorumLost(takers=writable_nodes, quorum=quorum))])
        return ReadinessResult(True, True)
