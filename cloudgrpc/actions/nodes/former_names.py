"""Tell nodes the new name of a renamed drive, and warn of those that have not taken it."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.core.monitoring.concerns import Concern, NodeOnFormerName

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.config import Web


class FormerNames:
    def __init__(self, settings: Web, nodes: Nodes) -> None:
        self._host = urlsplit(settings.public_url).hostname or ""
        self._former = {*settings.former_hosts} - {self._host}
        self._nodes = nodes
        self._called: dict[str, str] = {}  # by node; "" for an older one, which does not say

    def new_host(self, node_id: str, called_host: str) -> str:
        """Note the name by which a node calls, and return the one to use instead, or ""."""
        self._called[node_id] = called_host
        return self._host if called_host in self._former else ""

    async def concerns(self) -> list[Concern]:
        known = await self._nodes.view() if self._former else {}
        return [NodeOnFormerName(node_id=one) for one in known if self._called.get(one) in {"", *self._former}]
