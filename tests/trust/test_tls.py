"""Tests for TLS between real processes: a working cluster, and every certificate a gateway or node must reject."""

from __future__ import annotations

import asyncio
import io
import os
import re
import ssl
import tempfile
import time
from collections import Counter
from concurrent import futures
from contextlib import closing, redirect_stderr
from typing import TYPE_CHECKING, Any, cast

import grpc
import pytest

from cloudgrpc import cli
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.chunks.base import ChunkData, compute_checksum
from cloudgrpc.common.chunks.remote import MAX_AGE_ERROR, MAX_ATTEMPTS, RemoteStore
from cloudgrpc.common.network import rpc, tls_diagnosis
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.gateway_credentials import certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, CertificateIdentity, node_identity
from cloudgrpc.common.trust.secrets import SharedSecret
from cloudgrpc.config import Cluster, Config, Data
from cloudgrpc.errors import (
    CertificateOver,
    CertificateRefused,
    CertificateRevoked,
    CloudError,
    ClusterSecretWrong,
    Exit,
    IdentityWrong,
    NodeUnavailable,
    PlaintextCall,
    TlsExpected,
)
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub
from support.clients.admin_cli import admin, admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.settings import UNHURRIED
from support.clusters.tls_cluster import TlsCluster, tls_channel
from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.processes.program import ClusterProcess

pytestmark = pytest.mark.slow


UNKNOWN_ID = "a" * 32
GATEWAY_HOST = GATEWAY_IDENTITY.host
DAY_S = 86400


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TlsCluster]:
    cluster = TlsCluster(tmp_path_factory.mktemp("tls"), **UNHURRIED)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def issue_certificate(
    folder: Path, authority: CertificateAuthority, identity: CertificateIdentity, roots: bytes
) -> rpc.Tls:
    """Have `authority` issue a certificate for `identity`. The holder trusts the CAs in `roots`."""
    credentials = Credentials(folder, identity)
    certify(authority, credentials, [])
    return rpc.Tls(credentials.tls.key, credentials.tls.certificate, roots)


def issue_expired(tls: TlsCluster, folder: Path, identity: CertificateIdentity) -> rpc.Tls:
    """Issue a certificate that is signed by the cluster's own CA but expired an hour ago."""
    past_authority = CertificateAuthority(tls.certs, 60 / DAY_S, lambda: time.time() - 3600)
    return issue_certificate(folder, past_authority, identity, tls.authority.bundle)


def read_cluster_secret(tls: TlsCluster) -> SharedSecret:
    return SharedSecret.from_values((tls.data / "secrets" / "cluster.key").read_text().strip())


def call_rpc(
    tls: TlsCluster,
    port: int,
    presented: rpc.Tls | None,
    expected: CertificateIdentity,
    method: str,
    request: Any,
    secret: str = "",
) -> Any:
    """Call a gateway or node with the given certificate and return its response.

    `presented` is the client certificate, or None to present none. An empty `secret` means the cluster's real secret.

    Raises: the CloudError that explains why the call was rejected.
    """

    async def ask() -> Any:
        link: ClusterChannel[Any] = ClusterChannel(
            HOST, port, NodeServiceStub, current_tls=(lambda: presented) if presented else None, expected=expected.host
        )
        metadata = ((rpc.SECRET_KEY, secret or read_cluster_secret(tls).current),)
        try:
            return await getattr(link.calls, method)(request, timeout=CALL_S, metadata=metadata)
        except grpc.aio.AioRpcError as failure:
            raise await link.diagnose_failure(failure) or rpc.error_of(failure, link.address) from failure
        finally:
            await link.close()

    return asyncio.run(ask())


def register_node(tls: TlsCluster, presented: rpc.Tls | None, node_id: str = "node9") -> Any:
    request = pb.RegisterNodeRequest(
        node_id=node_id, host=HOST, port=1, storage_capacity=1, instance_id=UNKNOWN_ID, cpu_cores=1
    )
    return call_rpc(tls, tls.cluster_port, presented, GATEWAY_IDENTITY, "RegisterNode", request)


def event_messages(tls: TlsCluster, kind: str) -> list[str]:
    return [row[0] for row in tls.rows(f"SELECT message FROM event WHERE kind = '{kind}' ORDER BY event_id")]


def wait_for_log(tls: TlsCluster, name: str, words: str) -> None:
    """Wait until the process that rejected a connection has logged the given text."""
    tls.wait(lambda: words in tls.programs[name].err.read_text(), what=f"{name} saying {words!r}")


def wait_for_event(tls: TlsCluster, kind: str, *words: str) -> None:
    def found() -> bool:
        return any(all(word in message for word in words) for message in event_messages(tls, kind))

    tls.wait(found, what=f"an event {kind} with {words}: {event_messages(tls, kind)}")


def test_upload_download_and_node_to_node_repair_work_over_tls(tls: TlsCluster) -> None:
    alice = tls.enroll("alice@example.org")
    content = os.urandom(9 << 20)
    file_id = alice.upload("film.bin", content).file_id
    lost = tls.chunks_of(file_id)[0]
    holder = tls.holders(lost)[0]
    tls.chunk_files(holder)[lost].unlink()
    assert alice.download(file_id) == content
    assert "node1" in admin(tls, "--nodes")  # the command finds the CA certificate in the data folder
    tls.wait(lambda: len(tls.holders(lost)) == 2, what="the copy made again")
    assert alice.download(file_id) == content


@pytest.mark.parametrize(
    ("kind", "reason"),
    [
        ("none", "no certificate was presented"),
        ("stranger", "doesn't trust the certificate authority"),
        ("expired", "it expired on"),
    ],
)
@pytest.mark.parametrize("where", ["gateway", "node1"])
@pytest.mark.sample
def test_bad_client_certificate_is_rejected_and_explained(
    tls: TlsCluster, tmp_path: Path, where: str, kind: str, reason: str
) -> None:
    bundle, port = tls.authority.bundle, tls.cluster_port if where == "gateway" else tls.node_port("node1")
    other_ca = CertificateAuthority.create(tmp_path / "stranger")
    presented = {
        "none": lambda: rpc.Tls(b"", b"", bundle),
        "stranger": lambda: issue_certificate(tmp_path / "stranger", other_ca, node_identity("node2"), bundle),
        "expired": lambda: issue_expired(tls, tmp_path, node_identity("node2")),
    }[kind]()
    expected = GATEWAY_IDENTITY if where == "gateway" else node_identity(where)
    with pytest.raises(CloudError, match=reason) as raised:
        call_rpc(tls, port, presented, expected, "ListChunks", pb.ListChunksRequest())
    assert raised.value.code == "certificate_refused"


@pytest.mark.sample
def test_client_rejects_untrusted_expired_or_misnamed_server_certificate(tls: TlsCluster, tmp_path: Path) -> None:
    bundle, node1 = tls.authority.bundle, tls.get_tls(node_identity("node1"))
    other_ca = CertificateAuthority.create(tmp_path / "stranger")
    for presented, code in (
        (issue_certificate(tmp_path / "stranger", other_ca, GATEWAY_IDENTITY, bundle), "certificate_untrusted"),
        (issue_expired(tls, tmp_path, GATEWAY_IDENTITY), "certificate_expired"),
        (tls.get_tls(node_identity("node2")), "certificate_elsewhere"),  # a node posing as the gateway
    ):
        with StubGrpcServer(presented) as (port, calls), pytest.raises(CloudError) as raised:
            call_rpc(tls, port, node1, GATEWAY_IDENTITY, "Heartbeat", pb.HeartbeatRequest())
        assert raised.value.code == code
        assert not calls
    assert "node2.node.cloudgrpc, not for gateway.gateway.cloudgrpc" in str(raised.value)


def test_node_cannot_call_gateway_only_methods(tls: TlsCluster) -> None:
    node2, node1 = tls.get_tls(node_identity("node2")), node_identity("node1")
    port, chunk = tls.node_port("node1"), UNKNOWN_ID
    for method, request in (
        ("StoreChunk", pb.StoreChunkRequest(chunk_id=chunk, chunk_data=b"x", checksum=compute_checksum(b"x"))),
        ("DeleteChunks", pb.DeleteChunksRequest(chunk_ids=[chunk])),
        ("ListChunks", pb.ListChunksRequest()),
    ):
        with pytest.raises(IdentityWrong, match="requires the certificate for a gateway, but node2"):
            call_rpc(tls, port, node2, node1, method, request)
    wait_for_log(tls, "node1", "requires the certificate for a gateway, but node2.node.cloudgrpc was presented")
    wait_for_event(tls, "refused.identity_wrong", "node1 rejected", "but node2.node.cloudgrpc was presented")
    # Nodes are allowed to read each other's chunks, so the only error is that the chunk doesn't exist.
    with pytest.raises(CloudError) as raised:
        call_rpc(tls, port, node2, node1, "RetrieveChunk", pb.RetrieveChunkRequest(chunk_id=chunk))
    assert raised.value.code == "chunk_missing"


def test_node_can_only_register_as_itself(tls: TlsCluster) -> None:
    node2 = tls.get_tls(node_identity("node2"))
    with pytest.raises(IdentityWrong, match=r"node 'node1' \(named in the request\), but node2"):
        register_node(tls, node2, "node1")
    with pytest.raises(IdentityWrong, match="a node, but gateway"):
        register_node(tls, tls.get_tls(), "node1")
    wait_for_log(tls, "gateway", "but node2.node.cloudgrpc was presented")
    wait_for_event(tls, "refused.identity_wrong", "RegisterNode", "but node2.node.cloudgrpc was presented")


def test_wrong_cluster_secret_gets_its_own_error_code(tls: TlsCluster) -> None:
    node2, request = tls.get_tls(node_identity("node2")), pb.HeartbeatRequest(node_id="node2")
    with pytest.raises(ClusterSecretWrong):
        call_rpc(tls, tls.cluster_port, node2, GATEWAY_IDENTITY, "Heartbeat", request, secret="w" * 40)
    wait_for_event(tls, "refused.cluster_secret_wrong", "Heartbeat")
    with pytest.raises(ClusterSecretWrong):
        call_rpc(
            tls,
            tls.node_port("node1"),
            tls.get_tls(),
            node_identity("node1"),
            "ListChunks",
            pb.ListChunksRequest(),
            secret="w" * 40,
        )


def test_node_with_another_nodes_certificate_exits_with_explanation(tls: TlsCluster, tmp_path: Path) -> None:
    data = tmp_path / "data"
    for name in ("certs", "secrets"):
        (data / name).mkdir(mode=0o700, parents=True)
    (data / "certs" / "ca.crt").write_bytes(tls.authority.bundle)
    (data / "certs" / "joined.json").write_bytes((tls.certs / "joined.json").read_bytes())
    for extension in ("key", "crt"):
        (data / "certs" / f"node8.{extension}").touch(0o600)
        (data / "certs" / f"node8.{extension}").write_bytes((tls.certs / f"node2.{extension}").read_bytes())
    (data / "secrets" / "cluster.key").touch(0o600)
    (data / "secrets" / "cluster.key").write_text(read_cluster_secret(tls).current + "\n")
    node = tls.start_node("node8", ready=False, data=data)
    assert node.wait() != Exit.OK
    assert "node2" in node.err.read_text()


@pytest.mark.sample
def test_call_to_node_presenting_another_nodes_certificate_explains_why_it_fails(tls: TlsCluster) -> None:
    async def fetched() -> None:
        store = RemoteStore(
            "node1",
            HOST,
            tls.node_port("node2"),
            read_cluster_secret(tls),
            CALL_S,
            current_tls=tls.get_tls,
            expected=node_identity("node1").host,
        )
        try:
            await store.get(UNKNOWN_ID)
        finally:
            await store.close()

    with pytest.raises(NodeUnavailable, match=r"presented a certificate for node2\.node\.cloudgrpc, not for node1"):
        asyncio.run(fetched())


def test_plaintext_call_to_tls_port_is_explained(tls: TlsCluster) -> None:
    result = tls.run("admin", "--gateway", tls.address, "--status", admin_key=admin_key(tls))
    assert result.returncode == Exit.NOT_NOW
    assert result.stderr.count("\n") == 2, result.stderr
    assert f"{tls.address} requires TLS" in result.stderr
    assert "--ca FILE" in result.stderr
    with pytest.raises(TlsExpected):
        register_node(tls, None)
    assert ".cc:" not in tls.gateway.err.read_text()  # gRPC's own log messages would contain this


@pytest.mark.sample
def test_client_never_downgrades_known_tls_gateway_to_plaintext(tls: TlsCluster) -> None:
    key: dict[str, Any] = {"admin_key": admin_key(tls)}
    known = tls.folder / "home" / ".config" / "cloudgrpc" / "gateways.json"
    status = ("admin", "--gateway", tls.address, "--status")
    assert tls.run(*status, "--ca", str(tls.ca), **key).returncode == Exit.OK
    assert tls.run(*status, **key).returncode == Exit.OK
    with StubGrpcServer(None) as (port, calls):
        known.write_text(known.read_text().replace(tls.address, f"{HOST}:{port}"))
        result = tls.run("admin", "--gateway", f"{HOST}:{port}", "--status", **key)
        assert (result.returncode, calls) == (Exit.NOT_NOW, [])
    assert f"{HOST}:{port} isn't using TLS. Nothing was sent to it." in result.stderr
    assert f"cloudgrpc gateways forget {HOST}:{port}" in result.stderr


def test_plaintext_to_remote_host_is_rejected_unless_allowed(tmp_path: Path) -> None:
    config = Config(data=Data(folder=str(tmp_path)))
    for address in ("drive.example.org:50051", "192.0.2.14:50051", "[2001:db8::1]:50051"):
        with pytest.raises(PlaintextCall, match=re.escape(address)):
            connect(config, address)
    for address in ("127.0.0.1:50051", "localhost:50051", "[::1]:50051"):
        connect(config, address).close()
    trusting = Config(data=config.data, cluster=Cluster(allow_plaintext=True))
    connect(trusting, "192.0.2.14:50051").close()


@pytest.mark.sample
def test_revoked_node_is_rejected_by_gateway_and_other_nodes(tls: TlsCluster) -> None:
    node3 = tls.get_tls(node_identity("node3"))
    reply = tls.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=admin_key(tls), node_id="node3"), timeout=CALL_S)
    assert len(reply.serials) == 1
    assert tls.node("node3").wait() == CertificateRevoked.exit_code
    assert "has been revoked" in tls.node("node3").err.read_text()
    with pytest.raises(CertificateRevoked):
        register_node(tls, node3, "node3")
    wait_for_event(tls, "refused.certificate_revoked", "node3.node.cloudgrpc", reply.serials[0])
    request = pb.RetrieveChunkRequest(chunk_id=UNKNOWN_ID)

    def refused() -> bool:
        try:
            call_rpc(tls, tls.node_port("node1"), node3, node_identity("node1"), "RetrieveChunk", request)
        except CloudError as error:
            return isinstance(error, CertificateRevoked)
        return False

    tls.wait(refused, what="node1 having heard of it")
    wait_for_event(tls, "refused.certificate_revoked", "node1 rejected", reply.serials[0])


def test_open_connection_is_rejected_once_its_certificate_expires(tls: TlsCluster, tmp_path: Path) -> None:
    expired_code = CertificateOver.code
    for life_s in (2, 8, 32):  # a busy machine may use up the shorter lifetimes just connecting
        short = CertificateAuthority(tls.certs, life_s / DAY_S)
        presented = issue_certificate(tmp_path / f"{life_s}", short, node_identity("node2"), tls.authority.bundle)
        with closing(tls_channel(tls.cluster_port, presented, GATEWAY_IDENTITY)) as channel:
            if heartbeat_error_code(tls, channel) != "node_unknown":
                continue
            tls.wait(
                lambda channel=channel: heartbeat_error_code(tls, channel) == expired_code,
                2 * PATIENCE_S,
                "the certificate's end",
            )
            return
    raise AssertionError("never connected")


def heartbeat_error_code(tls: TlsCluster, channel: grpc.Channel) -> str:
    """Send a heartbeat that the gateway must reject, and return the error code."""
    request = pb.HeartbeatRequest(node_id="node2", instance_id=UNKNOWN_ID)
    metadata = ((rpc.SECRET_KEY, read_cluster_secret(tls).current),)
    with pytest.raises(grpc.RpcError) as failed:
        NodeServiceStub(channel).Heartbeat(request, timeout=CALL_S, metadata=metadata)
    return rpc.error_of(cast("grpc.Call", failed.value), "").code


def test_tls_diagnosis_works_without_writing_key_to_disk(
    tls: TlsCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "nowhere"))
    mine = tls.get_tls(node_identity("node1"))
    assert tls_diagnosis.diagnose(HOST, tls.cluster_port, mine, GATEWAY_IDENTITY.host) is None
    untrusted = issue_certificate(
        tmp_path / "stranger", CertificateAuthority.create(tmp_path / "other"), node_identity("node1"), mine.roots
    )
    diagnosis = tls_diagnosis.diagnose(HOST, tls.cluster_port, untrusted, GATEWAY_IDENTITY.host)
    assert isinstance(diagnosis, CertificateRefused)


def test_connection_is_renewed_at_max_age_without_losing_calls(tls: TlsCluster) -> None:
    presented, peers = tls.get_tls(), []

    async def hear(_request: bytes, context: Any) -> bytes:
        peers.append(context.peer())
        await asyncio.sleep(0.01)
        return b""

    async def ask() -> None:
        server = grpc.aio.server(options=rpc.cluster_options(connection_s=0.2))
        handler = grpc.unary_unary_rpc_method_handler(hear)
        server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("a", {"b": handler}),))
        port = rpc.listen(server, HOST, 0, "", rpc.server_credentials(lambda: presented, demand=True))
        await server.start()
        link = ClusterChannel(
            HOST,
            port,
            lambda channel: channel.unary_unary("/a/b"),
            current_tls=lambda: presented,
            expected=GATEWAY_HOST,
        )
        while len(set(peers)) < 3:
            await asyncio.gather(*(link.calls(b"", timeout=PATIENCE_S) for _ in range(4)))
        await link.close()
        await server.stop(None)

    asyncio.run(ask())


def test_chunk_request_is_retried_when_connection_reaches_max_age() -> None:
    """A chunk request is retried if its connection is closed for reaching its maximum age.

    gRPC only retries small requests by itself. A chunk rarely hits several closing connections in a row by chance, so
    this server rejects every chunk twice.
    """
    data, peers, attempts = bytes(512 << 10), set[str](), Counter[bytes]()

    async def keep(request: bytes, context: Any) -> bytes:
        peers.add(context.peer())
        attempts[request[:40]] += 1
        if attempts[request[:40]] < 3:
            await context.abort(grpc.StatusCode.UNAVAILABLE, f"GOAWAY received; Debug Text: {MAX_AGE_ERROR}")
        return pb.StoreChunkResponse(success=True).SerializeToString()

    async def put() -> None:
        server = grpc.aio.server(options=rpc.cluster_options(connection_s=0.05))
        handlers = {"StoreChunk": grpc.unary_unary_rpc_method_handler(keep)}
        server.add_generic_rpc_handlers(
            (grpc.method_handlers_generic_handler("cloudstorage.NodeService", handlers),),
        )
        port = rpc.listen(server, HOST, 0, "")
        await server.start()
        store = RemoteStore("", HOST, port, SharedSecret.from_values("a" * 40), 20)
        try:
            while len(peers) < 40:
                chunks = [ChunkData(new_id(), data, compute_checksum(data)) for _ in range(8)]
                await asyncio.gather(*map(store.put, chunks))
        finally:
            await store.close()
            await server.stop(None)

    asyncio.run(put())


def test_retries_after_max_connection_age_are_limited() -> None:
    asked = 0

    async def refuse(_request: bytes, context: Any) -> None:
        nonlocal asked
        asked += 1
        await context.abort(grpc.StatusCode.UNAVAILABLE, MAX_AGE_ERROR)

    async def put() -> None:
        server = grpc.aio.server()
        handlers = {"StoreChunk": grpc.unary_unary_rpc_method_handler(refuse)}
        server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("cloudstorage.NodeService", handlers),))
        port = rpc.listen(server, HOST, 0, "")
        await server.start()
        store = RemoteStore("", HOST, port, SharedSecret.from_values("a" * 40), PATIENCE_S)
        try:
            data = bytes(512 << 10)
            with pytest.raises(NodeUnavailable, match=MAX_AGE_ERROR):
                await store.put(ChunkData(new_id(), data, compute_checksum(data)))
        finally:
            await store.close()
            await server.stop(None)

    asyncio.run(put())
    assert asked == MAX_ATTEMPTS


def test_certificate_renewal_does_not_interrupt_users_or_nodes(tmp_path: Path) -> None:
    """Certificates last 12 s and are renewed after 8 s, so a process that stalls for 3 s still renews in time."""
    tls = TlsCluster(tmp_path / "brief", nodes=2, days=12 / DAY_S)
    try:
        tls.start()
        user = tls.enroll("bob@example.org")
        names = [GATEWAY_IDENTITY, node_identity("node1"), node_identity("node2")]
        first = {name: tls.get_tls(name).certificate for name in names}
        source, back = tmp_path / "source", tmp_path / "back"
        source.write_bytes(os.urandom(6 << 20))
        with Gateway(tls.address, tls.people) as gateway:
            transfers = Transfers(Session(gateway, user.token))
            runs_after_renewal = 2
            while runs_after_renewal:
                uploaded = transfers.upload_file(source)  # each iteration adds a version
                transfers.download_file(uploaded.file_id, back)
                assert back.read_bytes() == source.read_bytes()
                runs_after_renewal -= all(tls.get_tls(name).certificate != first[name] for name in names)
        assert event_messages(tls, "node.offline") == []
        assert "failed on chunk" not in tls.gateway.err.read_text()
        for node_id in ("node1", "node2"):  # both sides use the new certificate from the next call or heartbeat
            for log, port in ((tls.gateway.err, tls.node_port(node_id)), (tls.node(node_id).err, tls.cluster_port)):
                words = f"reconnecting to {HOST}:{port} "
                tls.wait(lambda log=log, words=words: words in log.read_text(), what=f"{words!r} in {log.name}")
    finally:
        tls.close()


def test_public_plaintext_listener_is_rejected_with_both_fixes_suggested(tmp_path: Path) -> None:
    stderr = io.StringIO()
    with redirect_stderr(stderr):
        for args in (["gateway", "--host", "0.0.0.0"], ["node", "node1", "9", "1", "--host", "0.0.0.0"]):
            assert cli.run([*args, "--data-dir", str(tmp_path / "new")]) == Exit.NOT_NOW
    assert stderr.getvalue().count("certs init") == stderr.getvalue().count("allow_plaintext = true") == 2


class RecordingRpcHandler(grpc.GenericRpcHandler):
    """An RPC handler that records every call but implements no methods."""

    def __init__(self) -> None:
        self.calls: list[str] = []

    def service(self, details: grpc.HandlerCallDetails) -> None:
        self.calls.append(details.method)


class StubGrpcServer:
    """A stub gRPC server that uses the given certificate, or plaintext if there is none.

    It implements no methods. Entering the context returns its port and the list of recorded calls.
    """

    def __init__(self, tls: rpc.Tls | None, port: int = 0) -> None:
        self._heard = RecordingRpcHandler()
        self._server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[self._heard])
        credentials = rpc.server_credentials(lambda: tls, demand=False) if tls else None
        where = f"{HOST}:{port}"
        self._port = (
            self._server.add_secure_port(where, credentials) if credentials else self._server.add_insecure_port(where)
        )

    def __enter__(self) -> tuple[int, list[str]]:
        self._server.start()
        return self._port, self._heard.calls

    def __exit__(self, *_: object) -> None:
        self._server.stop(0)


class CustomCertificateCluster(TlsCluster):
    """A cluster whose gateway presents users with a certificate from a different CA."""

    def __init__(self, folder: Path) -> None:
        self.world = CertificateAuthority.create(folder / "world")
        self.own, self.own_key = folder / "own.crt", folder / "own.key"
        super().__init__(folder, nodes=1, tls_certificate_file=self.own, tls_key_file=self.own_key)
        self.give(days=10)

    def give(self, days: float) -> bytes:
        """Issue and store a new user-facing certificate."""
        credentials = Credentials(self.folder / f"for {days} days", CertificateIdentity("node", "own"))
        authority = CertificateAuthority(self.folder / "world", days)
        certificate = authority.issue(credentials.create_csr(), credentials.identity, ["localhost", HOST]).certificate
        # The gateway expects the key to be replaced first.
        for path, content in ((self.own_key, credentials._next_key.read_bytes()), (self.own, certificate)):
            private_files.write(path, content)
        return certificate

    @property
    def people(self) -> rpc.Tls:
        return rpc.Tls(b"", b"", self.world.bundle)

    def wait_ready(self, program: ClusterProcess, port: int, seconds: float = 20) -> None:
        super().wait_ready(program, self.cluster_port if port == self.port else port, seconds)


def test_custom_certificate_is_served_and_warns_before_expiry(tmp_path: Path) -> None:
    tls = CustomCertificateCluster(tmp_path)
    try:
        tls.start()  # the join code identifies the gateway by this certificate
        user = tls.enroll("carol@example.org")
        with Gateway(tls.address, tls.people) as gateway:
            source = tmp_path / "source"
            source.write_bytes(b"kept")
            assert Transfers(Session(gateway, user.token)).upload_file(source).file_id
        warning = "The certificate in [tls] certificate_file expires on"
        tls.wait(
            lambda: any(warning in message for message in event_messages(tls, "certificate.unrenewed")),
            what="its end told",
        )
        assert any(warning in message for message in get_warnings(tls))
        fresh = tls.give(days=60)

        def is_shown() -> bool:
            presented = ssl.get_server_certificate((HOST, tls.port))
            return ssl.PEM_cert_to_DER_cert(presented) == ssl.PEM_cert_to_DER_cert(fresh.decode())

        tls.wait(is_shown, what="the new one being shown")
        assert not any(warning in message for message in get_warnings(tls))
    finally:
        tls.close()


def get_warnings(tls: TlsCluster) -> list[str]:
    reply = tls.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(tls)), timeout=CALL_S)
    return list(reply.warnings)
