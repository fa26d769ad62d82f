"""Tests that kill the gateway at each step of an upload.

Afterwards, the file has either its old or its new content, and nothing is left behind.

All the crashes run first, each with its own user. Checks that have to wait for leases and grace periods run once, after
the last crash.
"""

from __future__ import annotations

import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest

from support.clients.grpc_user import GrpcUser, rejected
from support.clusters.cluster import LocalCluster
from support.faults.backdating import delete_leases, execute, wait_collected
from support.processes.program import FAULTS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from support.servers.postgres import Postgres

pytestmark = [
    pytest.mark.slow,
]  # the first test waits for all crashes, which take two minutes with `--soak`

LAUNCHER = FAULTS / "crash_launcher.py"
NEW = random.Random(1).randbytes((8 << 20) + 1)  # three chunks
OLD = random.Random(2).randbytes((4 << 20) + 1)
# No node is killed here, but a node can wait up to 2.4 s before reconnecting to a gateway that was down for a long
# time.
QUICK: dict[str, Any] = {"upkeep_inventory_s": 0.3}

COMMITTED = "after commit_one 1"  # committed, but the client got no response
CRASH_POINTS = [
    "before begin 1",
    "after begin 1",
    "before put 1",
    "after put_one 1",
    "after put 1",
    "after record_progress 1",
]
CRASH_POINTS += [
    "after put 3",
    "before commit_one 1",
    "before _write 1",
    "after _write 1",
    COMMITTED,
]

ENGINES = ["sqlite", "postgres"]
EVERY_CRASH = [(engine, kind, moment) for engine in ENGINES for kind in ("over", "new") for moment in CRASH_POINTS]
# A short run only tests a subset: mainly crashes between two steps while an existing file is being replaced.
SHORT_RUN = {("sqlite", "over", f"after {what} 1") for what in ("begin", "put_one", "record_progress")}
SHORT_RUN |= {("sqlite", "over", "before commit_one 1"), ("sqlite", "over", COMMITTED)}
SHORT_RUN |= {("sqlite", kind, "after _write 1") for kind in ("over", "new")}
SHORT_RUN |= {("postgres", kind, "after _write 1") for kind in ("over", "new")}
SHORT_RUN |= {("postgres", "over", COMMITTED)}
Crash = tuple[str, str, str]
CRASHES = [
    pytest.param(crash, id=" ".join(crash), marks=[] if crash in SHORT_RUN else [pytest.mark.soak])
    for crash in EVERY_CRASH
]


@dataclass
class PostCrashState:
    """The state right after a crash and restart, and the responses to the client's retries."""

    user: GrpcUser
    exit_code: int
    files: list[bytes]
    sizes: list[int]  # the size of each version of the file, oldest first
    used_bytes: int
    answers: list[pb.UploadFileResponse]


class GatewayCrashHarness:
    """A cluster whose gateway is killed repeatedly."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        # CRASH_ORDERS refers to this file, relative to the processes' working directory.
        self.orders = cluster.logs / "orders"
        self.aftermaths: dict[Crash, PostCrashState] = {}

    def start(self) -> None:
        self.cluster.start_gateway(launcher=LAUNCHER)
        self.cluster.start_nodes("node1", "node2")

    def run(self, crashes: list[Crash]) -> None:
        for number, crash in enumerate(crashes):
            _, kind, crash_point = crash
            user = self.cluster.enroll(f"person{number}@example.org")
            if kind == "over":
                user.upload("film.mp4", OLD)
            exit_code = self.crash(user, crash_point, request_id="once")
            files = [user.download(file.file_id) for file in user.ls().files]
            sizes, used = version_sizes(user), self.cluster.used_bytes(user.email)[0]
            responses = [user.upload("film.mp4", NEW, request_id="once") for _ in range(2)]
            self.aftermaths[crash] = PostCrashState(user, exit_code, files, sizes, used, responses)
        # This upload is never retried, so it's only released when its lease expires.
        self.crash(self.cluster.enroll("gone@example.org"), "after put 2")
        self.settle()

    def crash(self, user: GrpcUser, moment: str, request_id: str = "") -> int:
        """Upload a file while the gateway kills itself at `moment`, then restart it. Return its exit code."""
        self.orders.write_text(moment)
        with rejected("UNAVAILABLE"):
            self.send(user, request_id)
        exit_code = self.cluster.gateway.wait()
        self.orders.unlink()
        # The old channel would back off before reconnecting, which would delay every other connection in this process
        # too.
        self.cluster.channel.close()
        self.cluster._channel = None
        self.cluster.gateway.start()
        self.cluster.wait_ready(self.cluster.gateway, self.cluster.port)
        return exit_code

    def send(self, user: GrpcUser, request_id: str) -> object:
        return user.upload("film.mp4", NEW, request_id=request_id)

    def settle(self) -> None:
        """Expire the leases of the killed gateway and its uploads, and wait until their leftovers are deleted."""
        delete_leases(self.cluster)
        execute(self.cluster, "UPDATE upload SET lease_until_at = 1 WHERE state = 'open'")
        self.cluster.wait(lambda: self.reserved_bytes() == 0, what="dead uploads to be abandoned")
        wait_collected(self.cluster, lambda: not self.orphan_chunks(), "orphans to be collected")

    def reserved_bytes(self) -> int:
        ((total,),) = self.cluster.rows("SELECT sum(reserved_bytes) FROM account")
        return int(total)

    def orphan_chunks(self) -> set[str]:
        """Return the chunks on the nodes' disks that no file uses."""
        needed = {chunk_id for (chunk_id,) in self.cluster.rows("SELECT chunk_id FROM extent")}
        return {chunk_id for node in ("node1", "node2") for chunk_id in self.cluster.chunk_files(node)} - needed


def version_sizes(user: GrpcUser) -> list[int]:
    query = "SELECT size_bytes FROM version JOIN entry USING (entry_id)"
    return [size for (size,) in user.cluster.rows(f"{query} WHERE account_id = '{user.user_id}' ORDER BY number")]


@pytest.fixture(scope="module")
def crashes_by_engine(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, postgres: Postgres
) -> Iterator[dict[str, GatewayCrashHarness]]:
    """Run all crashes that the selected tests need, on both databases at the same time."""
    wanted = {item.callspec.params["crash"] for item in request.session.items if "crash" in get_params(item)}
    database = postgres.fresh_database()
    runners = {
        engine: GatewayCrashHarness(
            LocalCluster(
                tmp_path_factory.mktemp(engine),
                nodes=0,
                capacity_gb=200,
                database=database if engine == "postgres" else None,
                **QUICK,
            )
        )
        for engine in ENGINES
    }

    def run(engine: str) -> None:
        runners[engine].start()
        runners[engine].run([crash for crash in EVERY_CRASH if crash in wanted and crash[0] == engine])

    try:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CRASH_ORDERS", "orders")
            with ThreadPoolExecutor(len(ENGINES)) as pool:
                list(pool.map(run, ENGINES))
            yield runners
    finally:
        for crashes in runners.values():
            crashes.cluster.close()
        postgres.drop(database)


@pytest.fixture
def aftermath(crashes_by_engine: dict[str, GatewayCrashHarness], crash: Crash) -> PostCrashState:
    return crashes_by_engine[crash[0]].aftermaths[crash]


def get_params(item: pytest.Item) -> dict[str, object]:
    return item.callspec.params if isinstance(item, pytest.Function) and hasattr(item, "callspec") else {}


@pytest.mark.parametrize("crash", CRASHES)
def test_crash_leaves_old_or_new_file_intact(aftermath: PostCrashState, crash: Crash) -> None:
    _, kind, crash_point = crash
    assert aftermath.exit_code == -9, "it did crash"
    before = [OLD] if kind == "over" else []
    expected = [NEW] if crash_point == COMMITTED else before
    assert aftermath.files == expected
    history = [*before, NEW] if crash_point == COMMITTED else before
    assert aftermath.sizes == [len(version) for version in history], "quota and versions say the same"
    assert aftermath.used_bytes == sum(aftermath.sizes)


@pytest.mark.parametrize("crash", CRASHES)
def test_retry_after_crash_adds_exactly_one_version(aftermath: PostCrashState, crash: Crash) -> None:
    before = [len(OLD)] if crash[1] == "over" else []
    first, second = aftermath.answers
    assert first == second
    assert version_sizes(aftermath.user) == [*before, len(NEW)]
    assert aftermath.user.names() == ["film.mp4"]
    assert aftermath.user.download(first.file_id) == NEW
    assert aftermath.user.cluster.used_bytes(aftermath.user.email) == (sum(before) + len(NEW), 0)


@pytest.mark.parametrize("engine", ENGINES)
def test_crash_cleanup_leaves_exact_quotas_and_no_orphans(
    crashes_by_engine: dict[str, GatewayCrashHarness], engine: str
) -> None:
    """This includes uploads that were never retried."""
    cluster = crashes_by_engine[engine].cluster
    recount = "SELECT sum(size_bytes) FROM version JOIN entry USING (entry_id) WHERE account_id = account.account_id"
    accounts = cluster.rows(f"SELECT email, used_bytes, reserved_bytes, coalesce(({recount}), 0) FROM account")
    assert len(accounts) >= 2
    assert [row for row in accounts if row[1] != row[3] or row[2] != 0] == []
    assert cluster.rows("SELECT * FROM upload WHERE state = 'open'") == []
    assert cluster.rows("SELECT * FROM upload_chunk") == []
    assert crashes_by_engine[engine].orphan_chunks() == set()
    assert cluster.rows("SELECT * FROM node WHERE NOT is_collecting") == [], "nobody took it for a wrong database"


@pytest.mark.parametrize("engine", ENGINES)
def test_every_chunk_is_on_both_nodes_after_all_crashes(
    crashes_by_engine: dict[str, GatewayCrashHarness], engine: str
) -> None:
    cluster = crashes_by_engine[engine].cluster
    needed = {chunk_id for (chunk_id,) in cluster.rows("SELECT chunk_id FROM extent")}
    assert set(cluster.chunk_files("node1")) == set(cluster.chunk_files("node2")) == needed
