"""Test that a transfer resumes where it stopped after the client, the gateway or a node is killed.

All traffic goes through a proxy that counts bytes and pauses after a given number. This ensures that each process is
killed mid-transfer.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import shutil
import signal
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.client.session import SignIn
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.clusters.settings import UNHURRIED
from support.faults.backdating import wait_offline
from support.processes.program import HOST, free_port
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster
    from support.servers.postgres import Database

pytestmark = pytest.mark.slow

FILM = os.urandom(11 * CHUNK_BYTES + 5)
CHUNKS = 12
COPIES = 2
HALF_BYTES = 6 * CHUNK_BYTES
MIB = 1 << 20


class ProxiedUser(ShellUser):
    """A user who has a large file and connects to the gateway through a proxy."""

    def __init__(self, cluster: LocalCluster, user: GrpcUser, folder: Path, line: TcpProxy) -> None:
        folder.mkdir()
        super().__init__(cluster, folder)
        self.environment["CLOUDGRPC_DIRECT"] = "0"  # test_direct_faults.py covers direct transfers
        self.line = line
        self.user = user
        self.film = self.write("film.mkv", FILM)
        self.save_sign_in(line.address)
        self.save_sign_in(cluster.address)

    def save_sign_in(self, address: str) -> None:
        self.store.remember(address, SignIn(self.user.email, self.user.token))

    def start_via_proxy(self, *words: str) -> subprocess.Popen[str]:
        return self.start("--gateway", self.line.address, *words)

    def unfinished_uploads(self) -> list[dict[str, Any]]:
        uploads: list[dict[str, Any]] = json.loads(self.run_in_process("uploads", "--json"))
        return uploads

    def count_copies(self) -> int:
        """Return the number of copies on the nodes' disks."""
        return sum(len(self.cluster.chunk_files(node)) for node in self.cluster.programs if node.startswith("node"))


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    # The proxy pauses traffic on purpose, so the gateway must tolerate silent clients.
    settings: dict[str, Any] = {**UNHURRIED, "drive_silence_s": 300}
    return make_shared_cluster(**settings)


@pytest.fixture
def cluster(shared_cluster: LocalCluster) -> LocalCluster:
    """Restart the gateway and any nodes if the previous test stopped them."""
    if not shared_cluster.gateway.is_running:
        shared_cluster.start_gateway()
    for node in ("node1", "node2", "node3"):
        if not shared_cluster.node(node).is_running:
            shared_cluster.start_node(node)
    return shared_cluster


@pytest.fixture
def alice(cluster: LocalCluster, tmp_path: Path) -> Iterator[ProxiedUser]:
    """Create a new user for each test."""
    user = cluster.enroll(f"alice-{secrets.token_hex(4)}@example.org")
    with TcpProxy(cluster.port) as line:
        yield ProxiedUser(cluster, user, tmp_path / "alice", line)


def wait_for_success(process: subprocess.Popen[str]) -> str:
    out, err = process.communicate(timeout=60)
    assert process.returncode == Exit.OK, out + err
    return out + err


def start_paused_upload(alice: ProxiedUser, *words: str) -> subprocess.Popen[str]:
    """Start an upload, and pause it once half of the file has been sent and some chunks are stored."""
    alice.line.up.hold_after(HALF_BYTES)
    process = alice.start_via_proxy("upload", *words)
    alice.line.up.wait_held()
    alice.cluster.wait(
        lambda: (uploads := alice.unfinished_uploads()) and uploads[0]["stored_bytes"], what="chunks stored"
    )
    return process


def start_paused_download(alice: ProxiedUser, back: Path) -> tuple[subprocess.Popen[str], Path]:
    """Start a download and pause it halfway. Return the process and the partial file."""
    file_id = alice.user.upload("film.mkv", FILM).file_id
    alice.line.down.hold_after(HALF_BYTES)
    process = alice.start_via_proxy("download", "/film.mkv", str(back))
    alice.line.down.wait_held()
    part = back.with_name(f".{back.name}.{file_id[:8]}v1.part")
    alice.cluster.wait(lambda: part.exists() and part.stat().st_size > HALF_BYTES // 2, what="some of it")
    return process, part


def check_film(alice: ProxiedUser) -> None:
    (entry,) = alice.user.ls().files
    assert entry.version == 1
    assert alice.user.download(entry.file_id) == FILM
    assert alice.unfinished_uploads() == []
    assert alice.cluster.used_bytes(alice.user.email) == (len(FILM), 0)


@pytest.mark.sample
def test_resumed_upload_sends_only_missing_chunks_after_client_is_killed(alice: ProxiedUser) -> None:
    process = start_paused_upload(alice, "film.mkv")
    process.kill()
    process.communicate()
    alice.line.up.release()
    alice.line.wait_idle()
    stored = alice.unfinished_uploads()[0]["stored_bytes"]
    before = alice.count_copies()
    alice.line.up.count = 0
    output = alice.shell("--gateway", alice.line.address, "upload", "--resume", "film.mkv")
    assert "was already there" in output
    assert alice.line.up.count < len(FILM) - stored + MIB
    assert alice.count_copies() - before <= (CHUNKS - stored // CHUNK_BYTES) * COPIES
    check_film(alice)


def test_upload_survives_gateway_crash(alice: ProxiedUser) -> None:
    process = start_paused_upload(alice, "film.mkv")
    stored = alice.unfinished_uploads()[0]["stored_bytes"]
    alice.cluster.kill_gateway()
    alice.line.up.release()
    alice.cluster.start_gateway()
    wait_for_success(process)
    assert alice.line.up.count < HALF_BYTES + len(FILM) - stored + MIB, "what was stored did not travel again"
    check_film(alice)


def test_upload_survives_gateway_restart(alice: ProxiedUser) -> None:
    """The gateway is stopped with SIGTERM rather than killed."""
    process = start_paused_upload(alice, "film.mkv")
    alice.line.up.release()
    alice.cluster.stop_gateway()
    alice.cluster.start_gateway()
    wait_for_success(process)
    check_film(alice)


def test_download_survives_gateway_crash(alice: ProxiedUser, tmp_path: Path) -> None:
    target = tmp_path / "back.mkv"
    process, _ = start_paused_download(alice, target)
    alice.cluster.kill_gateway()
    alice.line.down.release()
    alice.cluster.start_gateway()
    wait_for_success(process)
    assert target.read_bytes() == FILM
    assert alice.line.down.count < len(FILM) + HALF_BYTES, "it went on where it was"
    assert not [path for path in tmp_path.iterdir() if path.suffix == ".part"]


def test_download_resumes_after_client_is_killed(alice: ProxiedUser, tmp_path: Path) -> None:
    target = tmp_path / "back.mkv"
    process, part = start_paused_download(alice, target)
    process.kill()
    process.communicate()
    alice.line.down.release()
    alice.line.wait_idle()
    partial_bytes = part.stat().st_size
    alice.line.down.count = 0
    output = alice.shell("--gateway", alice.line.address, "download", "/film.mkv", str(target))
    assert "was already here" in output
    assert target.read_bytes() == FILM
    assert alice.line.down.count < len(FILM) - partial_bytes + 5 * CHUNK_BYTES, (
        "and the start of a stream, before it knew"
    )


def test_upload_and_download_survive_node_crash(alice: ProxiedUser, tmp_path: Path) -> None:
    process = start_paused_upload(alice, "film.mkv")
    alice.cluster.kill("node1")
    alice.line.up.release()
    wait_for_success(process)
    check_film(alice)
    alice.cluster.start_node("node1")  # otherwise copies would be missing below
    target = tmp_path / "back.mkv"
    alice.line.down.hold_after(HALF_BYTES)
    process = alice.start_via_proxy("download", "/film.mkv", str(target))
    alice.line.down.wait_held()
    alice.cluster.kill("node2")
    alice.line.down.release()
    wait_for_success(process)
    assert target.read_bytes() == FILM


def test_upload_waits_for_nodes_to_restart(alice: ProxiedUser) -> None:
    def count_rejections() -> int:
        return len(re.findall("PutChunks: (quorum_missed|nodes_too_few)", alice.cluster.gateway.err.read_text()))

    process = start_paused_upload(alice, "film.mkv")
    before = count_rejections()
    alice.cluster.kill("node1", "node2")
    alice.line.up.release()
    alice.cluster.wait(lambda: count_rejections() >= before + 2, what="a second attempt without the nodes")
    process.send_signal(signal.SIGSTOP)  # on a busy machine, the client would give up before the nodes start
    try:
        wait_offline(alice.cluster, "node1", "node2")
        alice.cluster.start_nodes("node1", "node2")
    finally:
        process.send_signal(signal.SIGCONT)
    wait_for_success(process)
    check_film(alice)


def test_upload_resumes_through_another_gateway(
    make_cluster: Callable[..., LocalCluster], postgres_database: Database, tmp_path: Path
) -> None:
    # The nodes don't send heartbeats to the second gateway, which must not mark them offline when the first one dies.
    settings: dict[str, Any] = {"cluster_offline_after_s": 300, "drive_silence_s": 300}
    cluster = make_cluster(database=postgres_database, **settings)
    with TcpProxy(cluster.port) as line:
        alice = ProxiedUser(cluster, cluster.enroll("alice@example.org"), tmp_path / "alice", line)
        process = start_paused_upload(alice, "film.mkv")
        process.kill()
        process.communicate()
    stored = alice.unfinished_uploads()[0]["stored_bytes"]
    other = start_second_gateway(cluster)
    cluster.kill_gateway()
    with TcpProxy(other) as line:
        alice.line = line
        alice.save_sign_in(line.address)
        output = alice.shell("--gateway", line.address, "upload", "--resume", "film.mkv")
        assert "was already there" in output
        assert line.up.count < len(FILM) - stored + MIB
        alice.shell("--gateway", line.address, "download", "/film.mkv", "back.mkv")
    assert (alice.folder / "back.mkv").read_bytes() == FILM


def start_second_gateway(cluster: LocalCluster) -> int:
    """Start another gateway with the same secrets and its own data folder, and return its port."""
    port, data = free_port(), cluster.folder / "other"
    shutil.copytree(cluster.data / "secrets", data / "secrets")
    args = ["gateway", "--host", HOST, "--port", str(port), "--data-dir", str(data)]
    program = cluster._program("gateway2", args, {})
    program.start()
    cluster.wait_ready(program, port)
    return port
