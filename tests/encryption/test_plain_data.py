"""Test turning on encryption for existing files while users read them, and killing the gateway partway through."""

from __future__ import annotations

import io
import json
import random
import re
import threading
from contextlib import redirect_stderr, redirect_stdout, suppress
from functools import partial
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc import cli
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import CALL_S
from support.faults.backdating import delete_leases, wait_collected
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = [
    pytest.mark.slow,
]  # a single long test, which takes two minutes on a very busy machine

NODES = ("node1", "node2")
MARKER = b"what nobody but its owner may read"
FILES = 20
CHUNK = 4 << 20
COUNT_UNENCRYPTED_SQL = "SELECT count(*) FROM chunk WHERE NOT is_sealed AND unreferenced_at IS NULL"
COUNT_ENCRYPTED_SQL = "SELECT count(*) FROM chunk WHERE is_sealed"
COUNT_KEYLESS_SQL = "SELECT count(*) FROM version WHERE wrapped_key = ''"
TRANSIENT = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.ABORTED, grpc.StatusCode.DEADLINE_EXCEEDED}

KnownFiles = list[tuple["GrpcUser", str, bytes]]


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start two nodes that both store every chunk. Frequent inventories find unused files quickly."""
    return make_cluster(
        nodes=2,
        encryption_at_rest="false",
        encryption_background_mib_s=16,
        upkeep_inventory_s=0.5,
        upkeep_repair_delay_s=600,
    )


class BackgroundReaders:
    """Background users who keep downloading all the files, and retry while the gateway is down."""

    def __init__(self, cluster: LocalCluster, known: KnownFiles) -> None:
        self._cluster = cluster
        self._known = known
        self._over = threading.Event()
        self.is_gateway_up = True
        self.read = 0
        self.wrong: list[str] = []
        self._threads = [threading.Thread(target=self._read_until_stopped, args=(seed,)) for seed in range(2)]

    def __enter__(self) -> BackgroundReaders:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join()

    def _read_until_stopped(self, seed: int) -> None:
        rng = random.Random(seed)
        while not self._over.is_set():
            user, file_id, content = rng.choice(self._known)
            was_up = self.is_gateway_up
            try:
                if user.download(file_id) != content:
                    self.wrong.append(f"{file_id} reads otherwise")
                self.read += 1
                self._over.wait(0.02)
            except grpc.RpcError as failure:
                if (was_up and self.is_gateway_up) or failure.code() not in TRANSIENT:
                    self.wrong.append(f"{failure.code()}: {failure.details()}")
                self._over.wait(0.1)


def run_secrets(data: Path, *words: object) -> str:
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        exit_code = cli.run(["secrets", "--data-dir", str(data), *map(str, words)])
    assert exit_code == Exit.OK, output.getvalue()
    return output.getvalue()


def list_master_keys(data: Path) -> list[str]:
    return next(
        secret["fingerprints"]
        for secret in json.loads(run_secrets(data, "list", "--json"))
        if secret["name"] == "master"
    )


def upload_files(cluster: LocalCluster) -> KnownFiles:
    """Upload files for two users. Some of the files share chunks."""
    alice, bob = cluster.enroll("alice@example.org"), cluster.enroll("bob@example.org")
    rng = random.Random(7)
    known: KnownFiles = []
    for number in range(FILES):
        content = rng.randbytes(700) + MARKER + rng.randbytes(number)
        known.append((alice, alice.upload(f"{number}.txt", content).file_id, content))
    large = MARKER + rng.randbytes(CHUNK)
    large_id = alice.upload(
        "large.bin", [large[at : at + (1 << 20)] for at in range(0, len(large), 1 << 20)], size=len(large)
    ).file_id
    alice.share(large_id, bob.email)
    request = pb.CopyFileRequest(session_token=bob.token, file_id=large_id, new_name="hers")
    copy_id = cluster.files.CopyFile(request, timeout=CALL_S).file_id
    alice.upload("empty", b"")
    return [*known, (alice, large_id, large), (bob, copy_id, large)]


def count(cluster: LocalCluster, query: str) -> int:
    ((total,),) = cluster.rows(query)
    return int(total)


def is_on_any_node(cluster: LocalCluster, marker: bytes) -> bool:
    for node_id in NODES:
        for path in cluster.node_folder(node_id).rglob("*"):
            with suppress(FileNotFoundError, IsADirectoryError):  # deleted or renamed during the scan
                if marker in path.read_bytes():
                    return True
    return False


def event_kinds(cluster: LocalCluster) -> set[str]:
    return {kind for (kind,) in cluster.rows("SELECT DISTINCT kind FROM event")}


def encryption_status(cluster: LocalCluster) -> dict[str, Any]:
    status: dict[str, Any] = admin_json(cluster, "--status")["encryption"]
    return status


def test_background_encryption_and_key_rotation_survive_reads_and_crash(cluster: LocalCluster) -> None:
    known = upload_files(cluster)
    assert is_on_any_node(cluster, MARKER)
    cluster.wait(lambda: encryption_status(cluster)["chunks_left"] == FILES + 2, what="the plain chunks counted")
    assert encryption_status(cluster)["at_rest"] is False
    old = cluster.chunks_of(known[-1][1])
    cluster.stop_gateway()
    # Throttle encryption so that it takes several seconds.
    cluster.start_gateway(encryption_at_rest="true", encryption_background_mib_s=2.5)
    with BackgroundReaders(cluster, known) as readers:
        cluster.wait(lambda: count(cluster, COUNT_ENCRYPTED_SQL) >= 3, what="the first chunks sealed")
        readers.is_gateway_up = False
        cluster.kill_gateway()
        assert count(cluster, COUNT_UNENCRYPTED_SQL), "it was to be killed in the middle"
        run_secrets(cluster.data, "add", "master")
        first, second = list_master_keys(cluster.data)
        delete_leases(cluster)
        cluster.start_gateway(encryption_at_rest="true")
        grpc.channel_ready_future(cluster.channel).result(PATIENCE_S)
        readers.is_gateway_up = True
        cluster.wait(
            lambda: not count(cluster, COUNT_UNENCRYPTED_SQL) and not count(cluster, COUNT_KEYLESS_SQL),
            seconds=40,
            what="all sealed",
        )
        cluster.wait(lambda: {"sealing.begun", "sealing.done"} <= event_kinds(cluster), what="its end told")
        run_secrets(cluster.data, "use", "master", second)
        cluster.wait(lambda: "master_key.rewrapped" in event_kinds(cluster), what="accounts' keys wrapped anew")
        run_secrets(cluster.data, "--gateway", cluster.address, "remove", "master", first)
        wait_collected(cluster, lambda: not is_on_any_node(cluster, MARKER), "the old chunks collected")
        before = readers.read
        cluster.wait(lambda: readers.read > before + 10, what="files read by the new master key")
    assert readers.wrong == []
    assert readers.read > len(known)
    assert cluster.chunks_of(known[-1][1]) != old
    for person, file_id, content in known:
        assert person.download(file_id) == content
    assert {wrapped for (wrapped,) in cluster.rows("SELECT substr(wrapped_key, 1, 8) FROM account")} == {second}
    assert re.search(r"Encrypted +all data", admin(cluster, "--status"))
    assert encryption_status(cluster) == {"at_rest": True, "chunks_left": 0, "bytes_left": 0}
    wait_collected(cluster, partial(is_clean, cluster), "metadata and nodes at one")


def is_clean(cluster: LocalCluster) -> bool:
    """Return whether the consistency check finds no unknown files, which a crash can leave behind for a while."""
    return "unreferenced file" not in admin(cluster, "check", "--verbose")
