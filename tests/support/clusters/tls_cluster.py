"""Run a cluster of real processes with TLS. The CA is created and nodes are added just as an admin would do it."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import LOOPBACK_NAMES, certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, CertificateIdentity, node_identity
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.cluster import LocalCluster
from support.processes.program import HOST, PATIENCE_S, free_ports

if TYPE_CHECKING:
    from pathlib import Path

    from support.processes.program import ClusterProcess


class TlsCluster(LocalCluster):
    """A cluster that uses TLS certificates.

    `days` is the certificate lifetime. All processes share one data folder, unless a node is given its own.
    """

    def __init__(self, folder: Path, nodes: int = 3, days: float = 90, **settings: Any) -> None:
        super().__init__(folder, nodes, tls_certificate_days=days, **settings)
        self.port = free_ports(2)
        self.certs = self.data / CERTS_FOLDER
        self.authority = CertificateAuthority.create(self.certs, days)
        certify(self.authority, Credentials(self.certs, GATEWAY_IDENTITY), LOOPBACK_NAMES)

    @property
    def cluster_port(self) -> int:
        return self.port + 1

    @property
    def ca(self) -> Path:
        return self.certs / "ca.crt"

    @property
    def people(self) -> rpc.Tls:
        """The TLS settings for users, who trust the cluster's CA and have no client certificate."""
        return rpc.Tls(b"", b"", self.authority.bundle)

    def get_tls(self, identity: CertificateIdentity = GATEWAY_IDENTITY) -> rpc.Tls:
        return Credentials(self.certs, identity).tls

    @property
    def channel(self) -> grpc.Channel:
        if self._channel is None:
            self._channel = tls_channel(self.port, self.people)
        return self._channel

    def invite(self, node_id: str) -> str:
        """Invite a node to the cluster and return its join code."""
        request = pb.InviteNodeRequest(admin_key=admin_key(self), node_id=node_id, address=self.address)
        return self.admin.InviteNode(request, timeout=CALL_S).code

    def start_node(self, node_id: str, **how: Any) -> ClusterProcess:
        if node_id not in self.programs and not how.get("data"):
            code = self.folder / f"{node_id}.code"
            code.write_text(self.invite(node_id))
            how["more_words"] = [*how.get("more_words", ()), "--join", str(code)]
        return super().start_node(node_id, **how)

    def wait_ready(self, program: ClusterProcess, port: int, seconds: float = PATIENCE_S) -> None:
        expected = GATEWAY_IDENTITY if program.name == "gateway" else node_identity(program.name)

        def ready() -> bool:
            with closing(tls_channel(port, self.get_tls(), expected)) as channel:
                try:
                    grpc.channel_ready_future(channel).result(timeout=0.3)
                except grpc.FutureTimeoutError:
                    return False
                return True

        self.wait(lambda: ready() or not program.is_running, seconds, f"{program.name} listening")
        if not program.is_running:
            raise AssertionError(f"{program.name} ended with exit code {program.wait()}\n{program.tail()}")


def tls_channel(port: int, tls: rpc.Tls, expected: CertificateIdentity | None = None) -> grpc.Channel:
    options: list[tuple[str, Any]] = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
    if expected:
        options.append(rpc.as_named(expected.host))
    return grpc.secure_channel(f"{HOST}:{port}", rpc.channel_credentials(tls), options=options)
