"""Tests rotating the cluster secret and the master key while a user is active. No request may fail."""

from __future__ import annotations

import io
import json
import os
import threading
from collections import Counter
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc import cli
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub
from support.clients.grpc_user import CALL_S
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MAX_ATTEMPTS = 3
TRANSIENT = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.ABORTED, grpc.StatusCode.DEADLINE_EXCEEDED}


@pytest.fixture
def remote_data(tmp_path: Path) -> Path:
    """The data folder of a second machine."""
    return tmp_path / "elsewhere"


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster], remote_data: Path) -> LocalCluster:
    """Start a gateway and node1 in one data folder, and node2 in another with a copy of the secret."""
    # Keep maintenance from running, so that the gateway doesn't rewrap the account keys during the test.
    settings = {"upkeep_round_s": 3600, "cluster_offline_after_s": 60}
    cluster = make_cluster(nodes=1, start=False, **settings)
    cluster.start()
    run_secrets(remote_data, "add", "cluster", "--from", cluster.data / "secrets" / "cluster.key")
    cluster.start_node("node2", data=remote_data)
    return cluster


def run_secrets(data: Path, *words: object, exit_code: int = Exit.OK) -> str:
    """Run `cloudgrpc secrets` on the given data folder and return its output."""
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        actual_code = cli.run(["secrets", "--data-dir", str(data), *map(str, words)])
    assert actual_code == exit_code, f"{actual_code} instead of {exit_code}:\n{output.getvalue()}"
    return output.getvalue()


def fingerprints(data: Path, name: str) -> list[str]:
    return next(
        entry["fingerprints"] for entry in json.loads(run_secrets(data, "list", "--json")) if entry["name"] == name
    )


class BackgroundWorkload:
    """A user who uploads and downloads continuously, retrying as a real client would."""

    def __init__(self, user: GrpcUser) -> None:
        self._user = user
        self._over = threading.Event()
        self.done: Counter[str] = Counter()
        self.lost: list[str] = []
        self._threads = [threading.Thread(target=self._run, args=(number,)) for number in range(3)]

    def __enter__(self) -> BackgroundWorkload:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join()

    def _run(self, number: int) -> None:
        turn = 0
        while not self._over.is_set():
            turn += 1
            self._round_trip(f"{number}-{turn}", os.urandom(150_000))

    def _round_trip(self, name: str, data: bytes) -> None:
        uploaded = self._retry("upload", lambda: self._user.upload(name, data, request_id=name))
        if uploaded and self._retry("download", lambda: self._user.download(uploaded.file_id)) != data:
            self.lost.append(f"{name} differs")

    def _retry(self, what: str, action: Callable[[], Any]) -> Any:
        """Run `action`, retrying transient errors. Return its result, or None if it ultimately fails."""
        for retries_left in reversed(range(MAX_ATTEMPTS)):
            try:
                result = action()
            except grpc.RpcError as failure:
                if retries_left and failure.code() in TRANSIENT:
                    self.done[f"{what} again"] += 1
                    continue
                self.lost.append(f"{what}: {failure.details()}")
                return None
            self.done[what] += 1
            return result
        raise AssertionError("the last try answers or is lost")


def is_secret_rejected(port: int, secret: str) -> bool:
    """Return whether the server on `port` rejects the given cluster secret.

    The request itself is deliberately invalid.
    """
    with grpc.insecure_channel(f"{HOST}:{port}", options=rpc.CHANNEL_OPTIONS) as channel:
        heartbeat = NodeServiceStub(channel).Heartbeat
        try:
            heartbeat(pb.HeartbeatRequest(node_id="nobody"), timeout=CALL_S, metadata=((rpc.SECRET_KEY, secret),))
        except grpc.RpcError as failure:
            return rpc.error_of(failure, "it").code == "cluster_secret_wrong"  # type: ignore[arg-type]
    return False


def wait_for_secret_reload(cluster: LocalCluster, changes: int) -> None:
    """Wait until every process has picked up the given number of changes to the cluster secret.

    A person would take longer than this to move from one machine to the next, but a script has to wait.
    """

    def is_known() -> bool:
        told = [program.err.read_text() for program in cluster.programs.values()]
        return all(each.count("cluster.key because it changed") >= changes for each in told)

    cluster.wait(is_known, what="the change of the secret known everywhere")


def test_rotating_cluster_secret_and_master_key_under_load_loses_no_request(
    cluster: LocalCluster, remote_data: Path
) -> None:
    alice = cluster.enroll("alice@example.org")
    local_data = cluster.data
    key_file = local_data / "secrets" / "cluster.key"
    old_secret = key_file.read_text().strip()
    (old,), (old_key,) = fingerprints(local_data, "cluster"), fingerprints(local_data, "master")
    with BackgroundWorkload(alice) as work:
        cluster.wait(lambda: work.done["download"] > 2, what="work under way")
        run_secrets(local_data, "add", "cluster")
        new_secret = key_file.read_text().splitlines()[1]
        new = fingerprints(local_data, "cluster")[1]
        # The second machine gets the new secret later. Until then, it must not be sent a secret that it doesn't know.
        cluster.wait(lambda: not is_secret_rejected(cluster.port, new_secret), what="the new one accepted")
        before_copy = work.done["download"]
        cluster.wait(lambda: work.done["download"] > before_copy + 3, what="work on one machine's knowledge")
        secret_copy = remote_data / "carried"
        secret_copy.write_text(new_secret)
        run_secrets(remote_data, "add", "cluster", "--from", secret_copy)
        wait_for_secret_reload(cluster, changes=1)
        run_secrets(local_data, "add", "master")
        new_key = fingerprints(local_data, "master")[1]
        run_secrets(local_data, "use", "cluster", new)
        run_secrets(remote_data, "use", "cluster", new)
        wait_for_secret_reload(cluster, changes=2)
        run_secrets(local_data, "use", "master", new_key)
        before_removal = work.done["download"]
        run_secrets(local_data, "remove", "cluster", old, "--yes")
        run_secrets(remote_data, "remove", "cluster", old, "--yes")
        cluster.wait(lambda: work.done["download"] > before_removal + 3, what="work after the change")
    assert work.lost == []
    assert cluster.gateway.is_running
    for node_id in ("node1", "node2"):
        assert cluster.node(node_id).is_running, "a node that the gateway refuses gives up"
        assert "rejected /" not in cluster.node(node_id).err.read_text(), "nobody met a closed door in between"

    for port in (cluster.port, cluster.node_port("node1"), cluster.node_port("node2")):
        cluster.wait(partial(is_secret_rejected, port, old_secret), what="the old one refused")
        assert not is_secret_rejected(port, new_secret)

    output = run_secrets(
        local_data, "--gateway", cluster.address, "remove", "master", old_key, "--yes", exit_code=Exit.NOT_NOW
    )
    assert "rewrapping the keys of 1 account" in output
    bob = cluster.enroll("bob@example.org")
    bob.upload("sealed anew", b"x")
    wrapped = dict(cluster.rows("SELECT email, substr(wrapped_key, 1, 8) FROM account"))
    assert wrapped == {"alice@example.org": old_key, "bob@example.org": new_key}
