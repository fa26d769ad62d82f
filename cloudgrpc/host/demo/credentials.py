"""Create a demo cluster's certificate authority (CA), and the join codes that nodes exchange for certificates."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, cast

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.certificate_authority import KEY_FILE, CertificateAuthority
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import open_gateway_credentials
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.common.trust.join_record import read_join_record
from cloudgrpc.common.trust.secrets import ADMIN, ensure_shared_secret
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceStub

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

RPC_TIMEOUT_S = 10.0


def is_tls_enabled(is_requested: bool, folder: Path) -> bool:
    """Return whether the cluster uses TLS, either because it was requested or because certificates exist.

    A cluster with certificates must never fall back to plaintext.
    """
    return is_requested or (folder / CERTS_FOLDER / KEY_FILE).exists()


def read_cluster_port(folder: Path) -> int | None:
    """Return the gateway's cluster port as recorded when nodes joined, or None if no node has joined."""
    joined = read_join_record(folder / CERTS_FOLDER)
    return joined.cluster_port if joined else None


class DemoCertificates:
    """A demo cluster's certificates.

    The constructor creates the CA and the gateway's certificate if they don't exist. `config` must point to the demo
    cluster's data folder.

    Raises: SettingsWrong, LocalFile.
    """

    def __init__(self, config: Config) -> None:
        self._config = config
        self._folder = config.data_folder / CERTS_FOLDER
        authority = CertificateAuthority.create(self._folder, config.tls.certificate_days)
        self._gateway = open_gateway_credentials(config)
        self._roots = authority.bundle

    @property
    def client_tls(self) -> rpc.Tls:
        """Return the TLS settings for clients, which trust the cluster's CA but have no certificate."""
        return rpc.Tls(b"", b"", self._roots)

    @property
    def gateway(self) -> rpc.Tls:
        """Return the certificate and key that the gateway presents to nodes."""
        assert self._gateway is not None  # noqa: S101 - the constructor created the certificate
        return self._gateway.tls

    def find_code_file(self, node_id: str) -> Path | None:
        """Return the path of a node's join code file, or None if the node has already joined."""
        joined = Credentials(self._folder, node_identity(node_id)).has_certificate
        # If a node's folder is missing, it rejoins as a new node, because its old certificate may have been revoked.
        has_folder = (self._config.data_folder / f"node_storage_{node_id}").exists()
        return None if joined and has_folder else self._folder / f"{node_id}.code"

    def invite(self, address: str, node_ids: list[str]) -> None:
        """Get a join code from the running gateway for each node that hasn't joined, and write it to a file.

        Raises: the gateway's errors.
        """
        # Connect as a regular client. The admin key authorises the request.
        credentials = rpc.channel_credentials(self.client_tls)
        with grpc.secure_channel(address, credentials, options=rpc.CHANNEL_OPTIONS) as channel:
            for node_id in node_ids:
                path = self.find_code_file(node_id)
                # The node has already joined.
                if path is None:
                    continue
                key = ensure_shared_secret(self._config, ADMIN)
                request = pb.InviteNodeRequest(admin_key=key, node_id=node_id, address=address)
                try:
                    code = AdminServiceStub(channel).InviteNode(request, timeout=RPC_TIMEOUT_S).code
                except grpc.RpcError as failure:
                    raise rpc.error_of(cast("grpc.Call", failure), address) from failure
                path.unlink(missing_ok=True)
                with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
                    file.write(code + "\n")

    def delete_join_codes(self) -> None:
        """Delete the join code files, which nodes don't need once they've joined."""
        for path in self._folder.glob("*.code"):
            path.unlink(missing_ok=True)
