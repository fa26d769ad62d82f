"""Test that idle connections to a gRPC port can't use up a process's file descriptors, or keep its callers out."""

from __future__ import annotations

import os
import socket
import ssl
import threading
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import grpc
import psutil
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.common.servers.process import raise_open_file_limit
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, upload_messages
from support.clusters.cluster import LocalCluster
from support.clusters.tls_cluster import TlsCluster, tls_channel
from support.processes.installed_programs import installed
from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.processes.program import ClusterProcess

pytestmark = pytest.mark.slow

MAX_FILES = 512
# HTTP/2's client preface, empty settings, and an acknowledgement of the server's settings.
HTTP2_HANDSHAKE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\0\4\1\0\0\0\0"


class FewFilesCluster(LocalCluster):
    def _program(self, name: str, words: list[str], settings: dict[str, object]) -> ClusterProcess:
        program = super()._program(name, words, settings)
        program.prefix = [installed("prlimit"), f"--nofile={MAX_FILES}"]
        return program


class FewFilesTlsCluster(FewFilesCluster, TlsCluster):
    pass


@pytest.fixture
def cleanup() -> Iterator[ExitStack]:
    raise_open_file_limit()
    with ExitStack() as stack:
        yield stack


def start(kind: type[LocalCluster], folder: Path, cleanup: ExitStack) -> LocalCluster:
    # One node, so that an upload can't go anywhere else.
    cluster = kind(folder, 1, quick=False, cluster_replication_factor=1, cluster_write_quorum=1)
    return cleanup.enter_context(closing(cluster)).start()


def open_idle_connections(cleanup: ExitStack, port: int, greeting: bytes, tls: ssl.SSLContext | None = None) -> None:
    """Open more connections than the process has descriptors for."""
    for _ in range(MAX_FILES + 50):
        # The server may close any of them.
        with suppress(ConnectionError, ssl.SSLError):
            connection = cleanup.enter_context(socket.create_connection((HOST, port), PATIENCE_S))
            if tls:
                connection = cleanup.enter_context(tls.wrap_socket(connection))
            connection.sendall(greeting)


def accepts_new_caller(cluster: LocalCluster, port: int, name: str) -> bool:
    if isinstance(cluster, TlsCluster):
        identity = GATEWAY_IDENTITY if name == "gateway" else node_identity(name)
        channel = tls_channel(port, cluster.get_tls(), identity)
    else:
        options = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
        channel = grpc.insecure_channel(f"{HOST}:{port}", options)
    with channel, pytest.raises(grpc.RpcError) as failure:
        channel.unary_unary("/no.Service/Method")(b"", timeout=CALL_S)
    return failure.value.code() is grpc.StatusCode.UNIMPLEMENTED


@pytest.mark.parametrize(
    ("kind", "port_name", "does_handshake"),
    [
        (FewFilesCluster, "node", False),
        (FewFilesCluster, "node", True),
        (FewFilesCluster, "client", True),
        (FewFilesTlsCluster, "node", False),
        (FewFilesTlsCluster, "client", True),
        (FewFilesTlsCluster, "cluster", False),
    ],
)
def test_idle_connections_stop_neither_uploads_nor_new_callers(
    tmp_path: Path, cleanup: ExitStack, kind: type[LocalCluster], port_name: str, does_handshake: bool
) -> None:
    cluster = start(kind, tmp_path, cleanup)
    user = new_user(cluster)
    # An upload opens the gateway's connection to the node.
    user.upload("before", os.urandom(1 << 20))
    name = "node1" if port_name == "node" else "gateway"
    port = {"node": cluster.node_port("node1"), "client": cluster.port, "cluster": cluster.port + 1}[port_name]
    tls = None
    if does_handshake and isinstance(cluster, TlsCluster):
        tls = ssl.create_default_context(cafile=cluster.ca)
        tls.check_hostname = False
        tls.set_alpn_protocols(["h2"])

    open_idle_connections(cleanup, port, HTTP2_HANDSHAKE if does_handshake else b"", tls)

    user.upload("after", os.urandom(1 << 20))
    assert psutil.Process(cluster.programs[name].pid).num_fds() < MAX_FILES / 2
    # gRPC's own handshake timeout is two minutes.
    cluster.wait(lambda: accepts_new_caller(cluster, port, name), 30, "room for a new caller")


def test_paused_upload_is_not_closed_to_make_room(tmp_path: Path, cleanup: ExitStack) -> None:
    cluster = start(FewFilesCluster, tmp_path, cleanup)
    user = new_user(cluster)
    resumed = threading.Event()
    cleanup.callback(resumed.set)

    def send_with_pause() -> Iterator[object]:
        *first, last = upload_messages(user.token, "film", os.urandom(1 << 20))
        yield from first
        resumed.wait()
        yield last

    upload = cluster.files.UploadFile.future(send_with_pause(), timeout=CALL_S)
    cluster.wait(lambda: cluster.used_bytes(user.email)[1], what="the upload starting")
    for _ in range(2):
        open_idle_connections(cleanup, cluster.port, HTTP2_HANDSHAKE)
        cluster.wait(lambda: accepts_new_caller(cluster, cluster.port, "gateway"), 30, "room for a new caller")
    resumed.set()
    assert upload.result().file_id
