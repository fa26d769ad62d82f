"""Run a TLS cluster in which each process has its own simulated machine and internet connection."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import HOST, run_to_end

if TYPE_CHECKING:
    import subprocess
    from pathlib import Path

    from support.faults.namespaces import Internet, NetworkHost
    from support.processes.program import ClusterProcess


class HomeCluster(TlsCluster):
    """A gateway on a public host, plus nodes that `add_node` puts on other hosts. They listen on all addresses.

    `enroll`, `admin` and the other stubs reach the gateway as usual, and `run` runs on the gateway's host. Don't use
    the client library in the test process: its direct transfers would connect to the nodes' addresses from outside the
    namespaces.
    """

    def __init__(self, folder: Path, internet: Internet, **settings: Any) -> None:
        super().__init__(folder, nodes=0, **settings)
        self.hosts = {"gateway": internet.host()}
        internet.forward(self.port, self.hosts["gateway"])

    def add_node(self, node_id: str, host: NetworkHost, **options: Any) -> ClusterProcess:
        """Start a node on a host and join it to the cluster.

        `options`: options for `start_node`. Use that method to restart the node later.
        """
        self.hosts[node_id] = host
        return self.start_node(node_id, **options)

    def invite(self, node_id: str) -> str:
        address = f"{self.hosts['gateway'].address}:{self.port}"
        request = pb.InviteNodeRequest(admin_key=admin_key(self), node_id=node_id, address=address)
        return self.admin.InviteNode(request, timeout=CALL_S).code

    def run(self, *words: str, timeout_s: float = 120, **settings: object) -> subprocess.CompletedProcess[str]:
        command = [*self.hosts["gateway"].inside.prefix, sys.executable, "-m", "cloudgrpc", *words]
        return run_to_end(command, timeout_s=timeout_s, cwd=self.logs, env=self.environment(**settings), text=True)

    def _program(self, name: str, words: list[str], settings: dict[str, object]) -> ClusterProcess:
        if "--gateway" in words:  # a node learns the gateway's address when it joins
            index = words.index("--gateway")
            words = words[:index] + words[index + 2 :]
        # Multiple gateways on one machine listen on its loopback addresses, except on the ports that nodes connect to.
        if name != "gateway" or self.settings.get("gateway_processes", 1) == 1:
            words[words.index(HOST)] = "0.0.0.0"  # a later --host overrides it
            # The option takes precedence, but `environment` only sees the settings.
            settings = {"gateway_host": "0.0.0.0", **settings} if name == "gateway" else settings
        program = super()._program(name, words, settings)
        program.prefix = self.hosts[name].inside.prefix
        return program
