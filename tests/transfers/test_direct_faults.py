"""Kill, freeze and corrupt nodes and the gateway while a client transfers a large file, directly or through the
gateway.
"""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import ssl
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network.node_connections import SKIP_S
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.transfers.tickets import order_nodes_for_read
from cloudgrpc.errors import Unavailable
from support.clients.direct_client import (
    DATA,
    MAX_OVERHEAD_BYTES,
    MidTransferHook,
    call,
    connect_client,
    read,
    send_to_one_node,
    wait_for_direct_nodes,
)
from support.clients.shell_user import ShellUser
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.faults.failing_nodes import NO_REPAIR_OR_REBALANCE
from support.processes.program import FAULTS, HOST, PATIENCE_S, free_port
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow

FILM = os.urandom(7 * CHUNK_BYTES + 5)
NODES = ("node1", "node2", "node3")
LAUNCHER = FAULTS / "crash_launcher.py"
SOAK = pytest.mark.soak


def start_gateway(cluster: LocalCluster) -> None:
    gateway = cluster.gateway
    gateway.start()
    cluster.wait_ready(gateway, cluster.port)


@pytest.fixture(scope="module")
def direct_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    settings = {**IDLE, **NO_REPAIR_OR_REBALANCE, "cluster_node_timeout_s": 5}
    with closing(LocalCluster(tmp_path_factory.mktemp("direct"), capacity_gb=50, **settings)) as cluster:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CRASH_ORDERS", str(cluster.folder / "orders"))
            cluster.start_gateway(LAUNCHER)
        cluster.start_nodes(*NODES)
        yield cluster


@pytest.fixture
def user(direct_cluster: LocalCluster) -> GrpcUser:
    direct_cluster.start_nodes(*(node for node in NODES if not direct_cluster.node(node).is_running))
    user = direct_cluster.enroll(f"{uuid.uuid4().hex}@example.org")
    wait_for_direct_nodes(user)
    return user


@pytest.fixture(params=["1", pytest.param("0", marks=SOAK)], ids=["direct", "gateway"])
def is_direct(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", request.param)
    return bool(request.param == "1")


@pytest.fixture
def film(tmp_path: Path) -> Path:
    (tmp_path / "film").write_bytes(FILM)
    return tmp_path / "film"


def check_stored(user: GrpcUser) -> None:
    (entry,) = user.ls().files
    assert (entry.version, user.cluster.used_bytes(user.email)) == (1, (len(FILM), 0))
    assert user.download(entry.file_id) == FILM
    for chunk_id in user.cluster.chunks_of(entry.file_id):
        recorded = {node for (node,) in user.cluster.rows(f"SELECT node_id FROM copy WHERE chunk_id = '{chunk_id}'")}
        assert len(recorded) >= 2
        assert recorded <= set(user.cluster.holders(chunk_id))


@pytest.mark.usefixtures("is_direct")
def test_corrupt_chunk_is_not_served_and_node_quarantines_it(user: GrpcUser) -> None:
    cluster, file_id = user.cluster, user.upload("film", DATA).file_id
    chunk_id = cluster.chunks_of(file_id)[1]
    path = cluster.chunk_files(order_nodes_for_read(chunk_id, cluster.holders(chunk_id))[0])[chunk_id]
    path.write_bytes(path.read_bytes()[:-100] + bytes(100))

    def is_quarantined() -> bool:  # the gateway reads a random copy
        assert read(transfers, file_id) == DATA
        return any((path.parent.parent / "quarantine").glob(f"{chunk_id}*"))

    with connect_client(user) as (transfers, _):
        cluster.wait(is_quarantined)
    assert f"failed on chunk {chunk_id}" in cluster.gateway.err.read_text()


@pytest.mark.parametrize(
    "moment",
    [
        "after record_acknowledgements 1",
        *(
            pytest.param(f"{side} {step}", marks=SOAK)
            for step in ("begin 1", "record_progress 2", "record_acknowledgements 2", "_write 1", "finish 1")
            for side in ("before", "after")
        ),
    ],
)
def test_direct_upload_is_atomic_across_gateway_crash(user: GrpcUser, film: Path, moment: str) -> None:
    cluster, orders = user.cluster, user.cluster.folder / "orders"
    orders.write_text(moment)
    with connect_client(user) as (transfers, proxy), ThreadPoolExecutor(1) as threads:
        upload = threads.submit(transfers.upload_file, film)
        cluster.wait(lambda: not cluster.gateway.is_running, what="the crash")
        orders.unlink()
        assert cluster.used_bytes(user.email)[0] == (len(FILM) if moment == "after finish 1" else 0)
        known = {
            chunk_id
            for (chunk_id,) in cluster.rows("SELECT chunk_id FROM chunk UNION SELECT chunk_id FROM upload_chunk")
        }
        assert all(cluster.chunk_files(node).keys() <= known for node in NODES)
        start_gateway(cluster)
        with suppress(Unavailable):  # on a busy machine, the client may give up before the restart
            upload.result()
    if not user.names():
        with connect_client(user) as (transfers, _):
            transfers.upload_file(film, unfinished=transfers.unfinished())
    assert proxy.up.count < MAX_OVERHEAD_BYTES or "begin" in moment
    check_stored(user)


@SOAK
def test_tickets_and_acknowledgements_survive_gateway_restart(user: GrpcUser) -> None:
    upload_id = user.begin("film", len(DATA))
    (chunk,) = call(user, "GetUploadTickets", upload_id=upload_id, first=2, count=1).chunks
    user.cluster.kill_gateway()
    sent = send_to_one_node(chunk, bytes(21))
    start_gateway(user.cluster)
    assert not call(user, "RecordReceipts", upload_id=upload_id, chunks=[sent]).failed_chunk_ids


@pytest.mark.parametrize("fault", ["kill", pytest.param("pause", marks=SOAK)])
def test_node_failure_during_transfer_loses_no_data(user: GrpcUser, film: Path, fault: str, is_direct: bool) -> None:
    cluster = user.cluster
    with connect_client(user) as (transfers, up):
        progress = MidTransferHook(lambda: getattr(cluster, fault)("node1"))
        file_id = transfers.upload_file(film, meter=progress).file_id
    cluster.kill("node1")
    cluster.start_node("node1")
    wait_for_direct_nodes(user)
    with connect_client(user) as (transfers, down):
        assert read(transfers, file_id, meter=MidTransferHook(lambda: getattr(cluster, fault)("node2"), 0)) == FILM
    cluster.kill("node2")
    assert (up.up.count + down.down.count < MAX_OVERHEAD_BYTES, progress.total) == (is_direct, len(FILM))
    check_stored(user)


def test_tls_verifies_nodes_and_unreachable_node_falls_back_to_gateway(tmp_path: Path, film: Path) -> None:
    with closing(TlsCluster(tmp_path / "tls", nodes=1, **IDLE)) as cluster:
        user = cluster.start().enroll("alice@example.org")
        wait_for_direct_nodes(user)
        with Gateway(cluster.address, cluster.people) as gateway:
            gateway.node_reach.probe_nodes(user.token, wait=True)
            (node,) = call(user, "ListDirectNodes").nodes
            node.certificate_name = "node2.node.cloudgrpc"
            with pytest.raises(ssl.SSLCertVerificationError):
                gateway.node_reach.connect(node)
        cluster.start_node("node2", node_direct=False)
        with connect_client(user, cluster.people) as (transfers, proxy):
            file_id = transfers.upload_file(film).file_id
            assert read(transfers, file_id) == FILM
            assert proxy.up.count + proxy.down.count < MAX_OVERHEAD_BYTES
            assert read(transfers, file_id, meter=MidTransferHook(lambda: cluster.kill("node1"), 0)) == FILM
        with connect_client(user, cluster.people) as (transfers, proxy):
            assert read(transfers, file_id) == FILM
        check_stored(user)


def test_download_continues_after_tls_stream_is_corrupted(tmp_path: Path, film: Path) -> None:
    with closing(TlsCluster(tmp_path / "tls", nodes=1, node_direct=False, **IDLE)) as cluster:
        user = cluster.start().enroll("alice@example.org")
        with connect_client(user, cluster.people) as (transfers, proxy):
            proxy.down.garbles_after = len(FILM) // 2
            assert read(transfers, transfers.upload_file(film).file_id) == FILM
            assert proxy.down.garbles_after is None


def test_nodes_forward_chunks_over_tls_instead_of_refetching(tmp_path: Path, film: Path) -> None:
    def fetched_copies() -> float:
        metrics = "".join(requests.get(f"http://{HOST}:{port}/metrics", timeout=20).text for port in ports.values())
        assert "GetDirectAccess" in metrics
        return sum(map(float, re.findall(r"requests_total.*CopyChunk.* (.*)", metrics)))

    def is_forwarded() -> bool:  # on a busy machine, a node may give up and retry later
        before = fetched_copies()
        with connect_client(user := cluster.enroll(f"{uuid.uuid4().hex}@example.org"), cluster.people) as (
            transfers,
            proxy,
        ):
            transfers.upload_file(film)
        check_stored(user)
        return proxy.up.count < MAX_OVERHEAD_BYTES and fetched_copies() - before < len(FILM) // CHUNK_BYTES

    ports = {node_id: free_port() for node_id in NODES[:2]}
    with closing(TlsCluster(tmp_path / "tls", nodes=0, capacity_gb=50, **IDLE)) as cluster:
        cluster.start()
        for node_id, port in ports.items():
            cluster.start_node(node_id, more_words=["--http-port", str(port)])
        cluster.wait(lambda: call(cluster.enroll(f"{uuid.uuid4().hex}@example.org"), "ListDirectNodes").nodes[1:])
        cluster.wait(is_forwarded, SKIP_S + PATIENCE_S)


@SOAK
@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_interrupted_upload_and_download_commands_resume(
    user: GrpcUser, tmp_path: Path, ending: signal.Signals
) -> None:
    person, data = ShellUser(user.cluster, tmp_path), FILM * 8
    person.use_session(user)
    person.write("film", data)

    def interrupt(words: list[str], has_begun: Callable[[], object]) -> None:
        process = person.start(*words)
        user.cluster.wait(has_begun)
        process.send_signal(ending)
        assert "Traceback" not in process.communicate(timeout=PATIENCE_S)[1]

    interrupt(
        ["upload", "film"],
        lambda: any(item["stored_bytes"] for item in json.loads(person.run_in_process("uploads", "--json"))),
    )
    assert "was already there" in person.shell("upload", "--resume", "film")
    interrupt(["download", "/film", "back"], lambda: any(item.stat().st_size for item in tmp_path.glob(".back.*")))
    assert "was already here" in person.shell("download", "/film", "back")
    assert (tmp_path / "back").read_bytes() == data


@SOAK
@pytest.mark.linux
@pytest.mark.parametrize("host", ["127.1", "127.2"], ids=["in reach", "silent"])
def test_nodes_on_other_machines_are_used_if_reachable(tmp_path: Path, film: Path, host: str) -> None:
    """Clients don't recognise "127.1" and "127.2" as loopback addresses, so the nodes look remote."""
    with closing(TlsCluster(tmp_path / "tls", nodes=2, node_direct_host=host, **IDLE)) as cluster, ExitStack() as stack:
        user = cluster.start().enroll("alice@example.org")
        for node in call(user, "ListDirectNodes").nodes:
            stack.enter_context(socket.create_server(("127.0.0.2", node.port)))
        proxy = stack.enter_context(TcpProxy(cluster.port))
        gateway = stack.enter_context(Gateway(proxy.address, cluster.people))
        gateway.node_reach.probe_nodes(user.token, wait=True)
        cluster.wait(lambda: gateway.node_reach.share == (host == "127.1"))
        transfers = Transfers(Session(gateway, user.token), owns_process=False)
        assert read(transfers, transfers.upload_file(film).file_id) == FILM
        assert (proxy.up.count + proxy.down.count < MAX_OVERHEAD_BYTES) == (host == "127.1")
        check_stored(user)
