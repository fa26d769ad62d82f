"""Send nodes the server's new hostname after it changes, and warn about nodes that haven't switched to it.

Each heartbeat includes the hostname that the node uses to reach the server. If that's a former hostname, the response
redirects the node.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, NodeUsesOldHostname

if TYPE_CHECKING:
    from cloudgrpc.config import Web
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry


class HostnameChanges:
    def __init__(self, settings: Web, nodes: NodeRegistry) -> None:
        self._host = urlsplit(settings.public_url).hostname or ""
        self._former_hosts = set(settings.former_hosts) - {self._host}
        self._nodes = nodes
        self._called_host_by_node: dict[str, str] = {}

    def check_redirect(self, node_id: str, called_host: str) -> str:
        """Record the hostname that a node connects to. Return its replacement, or "" if it needn't change."""
        self._called_host_by_node[node_id] = called_host
        return self._host if called_host in self._former_hosts else ""

    async def get_warnings(self) -> list[AdminWarning]:
        """Return a warning for each node that would lose its connection if a former domain expired."""
        if not self._former_hosts:
            return []
        node_ids = await self._nodes.view()
        return [
            NodeUsesOldHostname(node_id=node_id)
            for node_id in node_ids
            if self._called_host_by_node.get(node_id) in self._former_hosts
        ]
