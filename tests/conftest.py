"""Fixtures shared by all tests (servers, clusters of real processes and their users), and test selection by tier."""

from __future__ import annotations

import asyncio
import functools
import gc
import math
import os
import shutil
import signal
import sys
import tempfile
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import hypothesis
import pytest
from hypothesis.internal.conjecture import providers
from xdist.scheduler import LoadFileScheduling

import support.processes.grpc_forks  # noqa: F401 - it must come before anything that imports grpc

# isort: split
from cloudgrpc.common.system import clock as program_clock
from support.clients.file_transfers import new_user
from support.clusters import migrated_database
from support.clusters.cluster import LocalCluster
from support.clusters.moved_clock import MovedClock
from support.clusters.settings import CACHED, IDLE
from support.clusters.shared_clusters import SharedCluster
from support.metadata import row_limit
from support.processes.environment import clean_environment
from support.processes.program import DISK, free_port
from support.runs import cpu_time, tiers
from support.runs.reaper import Reaper
from support.servers.campay_sandbox import SandboxServer
from support.servers.postgres import Postgres
from support.servers.s3 import S3Server

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from xdist.remote import Producer

    from support.clients.grpc_user import GrpcUser
    from support.servers.postgres import Database

pytest_plugins = ["support.metadata.fixtures"]

CLUSTERS = pytest.StashKey[list[LocalCluster]]()
SHARED_CLUSTERS = pytest.StashKey[dict[LocalCluster, SharedCluster]]()
CONFIG_HOME = pytest.StashKey[Path]()
REAPER = pytest.StashKey[Reaper]()
CPU_METER = pytest.StashKey[cpu_time.CpuMeter]()


def pytest_addoption(parser: pytest.Parser) -> None:
    for name, tier in tiers.TIERS.items():
        parser.addoption(f"--{name}", action="store_true", help=tier.description)


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(50_000, 20, 20)  # pytest and hypothesis create millions of objects
    # The profile must be loaded before collection, because each test's own settings inherit from it. Deadlines are
    # disabled because a busy machine can pause a test for seconds. pytest's own timeout stops tests that hang.
    hypothesis.settings.register_profile(
        "ours",
        derandomize=not config.getoption("--soak"),
        deadline=None,
        suppress_health_check=[hypothesis.HealthCheck.too_slow],
    )
    hypothesis.settings.load_profile("ours")
    if not config.getoption("--soak"):
        os.environ.setdefault("SEED", "37")  # for `dice`
        # Hypothesis also draws examples from the constants in any of our modules that are loaded, and which ones are
        # loaded depends on the tests that ran earlier. There is no setting to turn this off.
        pytest.MonkeyPatch().setattr(providers, "_get_local_constants", providers.Constants)
    # Remove the developer's own settings from the environment.
    for name in os.environ.keys() - clean_environment().keys():
        del os.environ[name]
    os.environ["LANGUAGE"] = clean_environment()["LANGUAGE"]
    config.stash[REAPER] = Reaper()
    config.stash[CPU_METER] = cpu_time.CpuMeter()
    # Also isolate the tests from the developer's own files, such as the list of gateways that use TLS.
    config.stash[CONFIG_HOME] = config.stash[REAPER].new_folder("cloudgrpc-test-config-")
    os.environ["XDG_CONFIG_HOME"] = str(config.stash[CONFIG_HOME])
    os.environ["XDG_CACHE_HOME"] = str(config.stash[CONFIG_HOME] / "cache")
    os.environ["XDG_STATE_HOME"] = str(config.stash[CONFIG_HOME] / "state")
    row_limit.install(row_limit.log_path())


def pytest_unconfigure(config: pytest.Config) -> None:
    config.stash[REAPER].close()
    shutil.rmtree(config.stash[CONFIG_HOME], ignore_errors=True)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """In a default run, ignore files with no default tests, so that workers don't have to import them.

    Returning None lets pytest collect the file.
    """
    is_test_file = collection_path.match("test_*.py")
    if is_test_file and get_selected_levels(config) <= tiers.DEFAULT:
        return None if tiers.may_have_default_tests(collection_path.read_text(encoding="utf-8")) else True
    return None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    # Workers take one file at a time. Run the quick files last, so that all workers finish at about the same time.
    items.sort(key=lambda item: bool(item.get_closest_marker("quick")))
    selected = select_by_level(dict(assign_levels(items)), get_selected_levels(config))
    config.hook.pytest_deselected(items=list(set(items) - set(selected)))
    items[:] = selected


def select_by_level(levels: dict[pytest.Item, tiers.SuiteLevel], wanted: set[tiers.SuiteLevel]) -> list[pytest.Item]:
    selected = {item: level for item, level in levels.items() if level in wanted}
    # Start the longest tests early, so that the other workers aren't left waiting at the end. A long file's timeout is
    # our estimate of its length.
    timeouts = {
        item.path: get_timeout_s(item)
        for item, level in selected.items()
        if level in tiers.LONG or item.nodeid.startswith(tiers.MODEL_TEST_PATH)
    }
    return sorted(selected, key=lambda item: -timeouts.get(item.path, 0))


def get_timeout_s(item: pytest.Item) -> float:
    mark = item.get_closest_marker("timeout")
    return float(mark.args[0] if mark else item.config.getini("timeout")) or math.inf


def get_selected_levels(config: pytest.Config) -> set[tiers.SuiteLevel]:
    has_paths = config.args_source is pytest.Config.ArgsSource.ARGS
    requested_tiers = [tier for name, tier in tiers.TIERS.items() if config.getoption(f"--{name}")]
    if has_paths and config.getoption("--soak"):
        return set(tiers.SuiteLevel)
    if requested_tiers:
        return {level for tier in requested_tiers for level in tier.levels}
    if has_paths:
        return tiers.SELECTED_BY_PATH
    if config.getoption("-k") or config.getoption("-m"):
        return tiers.SELECTED_BY_KEYWORD
    return tiers.DEFAULT


def assign_levels(items: list[pytest.Item]) -> Iterator[tuple[pytest.Item, tiers.SuiteLevel]]:
    sampled: set[str] = set()
    tests_with_sqlite_case = {get_test_id(item) for item in items if not has_postgres_parameter(item)}
    for item in items:
        marks = {mark.name for mark in item.iter_markers()}
        test = get_test_id(item)
        is_sample = "sample" in marks and "soak" not in marks and test not in sampled
        if is_sample:
            sampled.add(test)
        is_twin = has_postgres_parameter(item) and test in tests_with_sqlite_case
        needs_postgres = has_postgres_parameter(item) or "postgres" in getattr(item, "fixturenames", [])
        yield item, tiers.get_level(test, marks, needs_postgres=needs_postgres, is_twin=is_twin, is_sample=is_sample)


def get_test_id(item: pytest.Item) -> str:
    """Return the ID that all cases of a parametrised test share."""
    return item.nodeid.partition("[")[0]


def has_postgres_parameter(item: pytest.Item) -> bool:
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else []
    return any(isinstance(value, str) and value in {"postgres", "idle_postgres_cluster"} for value in parameters)


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("linux") and sys.platform != "linux":
        pytest.skip("needs Linux")


def pytest_collection_finish(session: pytest.Session) -> None:
    gc.collect()
    gc.freeze()  # otherwise every full garbage collection would traverse all modules and thousands of tests
    session.config.stash[CPU_METER].take_seconds()  # collection belongs to no topic


class FileScheduling(LoadFileScheduling):
    """Keeps a file's tests on one worker, except for the model test's histories, which share no cluster."""

    def _split_scope(self, nodeid: str) -> str:
        return nodeid if nodeid.startswith(tiers.MODEL_TEST_PATH) else super()._split_scope(nodeid)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> FileScheduling | None:
    return FileScheduling(config, log) if config.getoption("dist") == "loadfile" else None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Report a file's CPU time with its last test. Measuring it after every test would take too long."""
    try:
        yield
    finally:
        if nextitem is None or nextitem.path != item.path:
            item.user_properties.append((cpu_time.PROPERTY, item.config.stash[CPU_METER].take_seconds()))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Attach the cluster logs to the report of a failed test."""
    report = yield
    if report.failed:
        clusters = [cluster for node in item.listchain() for cluster in node.stash.get(CLUSTERS, [])]
        report.sections += [("cluster logs", cluster.tail()) for cluster in clusters]
    return report


@pytest.fixture(scope="session", autouse=True)
def reset_ignored_signals() -> None:
    """Make sure that processes started by tests respond to all signals.

    The test run may have been started with some signals ignored, for example under nohup or as a script's background
    job. Child processes would inherit that.
    """
    # Python ignores these two, but resets them for its child processes.
    for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:
        if signal.getsignal(number) is signal.SIG_IGN:
            # Child processes inherit ignored signals but not handlers, so install a handler that does nothing.
            signal.signal(number, lambda *_: None)
    # Keep SIGINT working, because xdist stops its workers with it. Wrap Python's default handler so that `asyncio.run`
    # doesn't recognise it. Otherwise, on 3.11, it would compute the repr of every result, which can be megabytes long.
    signal.signal(signal.SIGINT, functools.partial(signal.default_int_handler))


@pytest.fixture(scope="session", autouse=True)
def clean_up_if_killed(pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory) -> None:
    """Remove the temporary folder even if the test run is killed, since clusters leave gigabytes in it."""
    pytestconfig.stash[REAPER].remove_if_killed(tmp_path_factory.getbasetemp())


@pytest.fixture(scope="session")
def is_soak(pytestconfig: pytest.Config) -> bool:
    """Whether this is a soak run, in which randomised tests try more cases, and different ones each time."""
    return bool(pytestconfig.getoption("--soak"))


@pytest.fixture(scope="module")
def real_disk(pytestconfig: pytest.Config) -> Iterator[Path]:
    """A temporary folder on a real disk rather than in memory."""
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-test-", dir=DISK) as folder:
        pytestconfig.stash[REAPER].remove_if_killed(Path(folder))
        yield Path(folder).resolve()


@pytest.fixture
def tmp_path(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    if request.node.get_closest_marker("on_disk"):
        return Path(tempfile.mkdtemp(dir=request.getfixturevalue("real_disk")))
    return tmp_path


@pytest.fixture
def clock(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[MovedClock]:
    """A movable clock that drives application code in this process, and timers under `asyncio.run`."""
    real, moved = program_clock.get_source(), MovedClock(tmp_path_factory.mktemp("clock"))
    monkeypatch.setattr(asyncio.events, "new_event_loop", moved.new_loop)
    program_clock.set_source(moved)
    yield moved
    program_clock.set_source(real)


@pytest.fixture(scope="session")
def postgres(pytestconfig: pytest.Config) -> Iterator[Postgres]:
    """A real PostgreSQL server, started by the first test that needs it."""
    server = Postgres(pytestconfig.stash[REAPER])
    pytestconfig.stash[CPU_METER].include_daemon(server.pid)
    yield server
    server.stop()


@pytest.fixture
def postgres_database(postgres: Postgres) -> Iterator[Database]:
    """An empty PostgreSQL database for a single test."""
    database = postgres.fresh_database()
    yield database
    postgres.drop(database)


@pytest.fixture(scope="session")
def s3() -> Iterator[S3Server]:
    """An S3 server. Each test gets its own prefix by calling `new_url`."""
    server = S3Server()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("NO_PROXY", "127.0.0.1", prepend=",")
        yield server
    server.close()


@contextmanager
def cluster_factory(node: pytest.Item | pytest.Module, folder: Path) -> Iterator[Callable[..., LocalCluster]]:
    clusters = node.stash[CLUSTERS] = []

    def make(*, start: bool = True, **arguments: object) -> LocalCluster:
        cluster = LocalCluster(folder / f"cluster{len(clusters)}", **arguments)  # type: ignore[arg-type]
        clusters.append(cluster)
        return cluster.start() if start else cluster

    yield make
    for cluster in clusters:
        cluster.close()


@pytest.fixture
def make_cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Callable[..., LocalCluster]]:
    """A cluster factory, for example `make_cluster(nodes=3, start=True, upkeep_grace_s=30)`."""
    with cluster_factory(request.node, tmp_path) as make:
        yield make


@pytest.fixture(scope="module")
def make_shared_cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Callable[..., LocalCluster]]:
    """Like `make_cluster`, but the cluster is shared by all the tests in a module."""
    with cluster_factory(request.node, tmp_path_factory.mktemp("shared")) as make:
        yield make


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """A cluster on SQLite with one gateway, three nodes and two copies of each chunk."""
    return make_cluster()


def start_idle_cluster(make_shared_cluster: Callable[..., LocalCluster], database: Database | None) -> LocalCluster:
    return make_shared_cluster(nodes=2, capacity_gb=200, database=database, web_port=free_port(), **IDLE, **CACHED)


@pytest.fixture(scope="module")
def idle_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """A two-node cluster on SQLite with maintenance turned off, shared by the tests in one file.

    Clusters are never shared between files, so a file's results can't depend on jobs or data left behind by other
    files.
    """
    return start_idle_cluster(make_shared_cluster, database=None)


@pytest.fixture(scope="module")
def idle_postgres_cluster(
    make_shared_cluster: Callable[..., LocalCluster], postgres: Postgres, migrated_postgres: Database
) -> Iterator[LocalCluster]:
    database = postgres.fresh_database(template=migrated_postgres)
    with closing(start_idle_cluster(make_shared_cluster, database)) as cluster:
        yield cluster
    postgres.drop(database)


@pytest.fixture(scope="session")
def migrated_postgres(postgres: Postgres) -> Database:
    """A template database with the current schema, so that gateways don't have to run the migrations."""
    database = postgres.fresh_database()
    migrated_database.migrate_postgres(database)
    return database


def get_shared_clusters(request: pytest.FixtureRequest) -> list[SharedCluster]:
    """Return the shared clusters started so far in this file, or an empty list if this test uses none."""
    if "make_shared_cluster" not in request.fixturenames:
        return []
    module = request.node.getparent(pytest.Module)
    known = module.stash.setdefault(SHARED_CLUSTERS, {})
    return [known.setdefault(cluster, SharedCluster(cluster)) for cluster in module.stash.get(CLUSTERS, [])]


@pytest.fixture(autouse=True)
def check_for_leftovers(request: pytest.FixtureRequest) -> Iterator[None]:
    """Delete the jobs a test leaves on a shared cluster, and fail the test if it leaves anything else."""
    for cluster in get_shared_clusters(request):
        cluster.begin_test()
    yield
    leftovers = [remainder for cluster in get_shared_clusters(request) for remainder in cluster.end_test()]
    assert not leftovers, f"the test left this behind on a shared cluster: {', '.join(leftovers)}"


@pytest.fixture(autouse=True)
def stays_below_row_limit() -> Iterator[None]:
    """Fail a test in which a transaction changed too many rows, even if a background task swallowed the error."""
    yield
    violations = row_limit.take_violations()
    assert not violations, violations


@pytest.fixture
def movable_cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Like `idle_cluster`, but with a clock the test can advance. It isn't shared, since time can't be rewound."""
    return make_cluster(nodes=2, capacity_gb=200, movable=True, web_port=free_port(), **IDLE)


@pytest.fixture
def make_production(make_cluster: Callable[..., LocalCluster]) -> Callable[..., LocalCluster]:
    """A factory for clusters with the production defaults and a movable clock, for scenario tests."""
    return functools.partial(make_cluster, production=True, movable=True)


@pytest.fixture
def production(make_production: Callable[..., LocalCluster]) -> LocalCluster:
    """A cluster of three nodes with the production defaults and a movable clock."""
    return make_production()


@pytest.fixture(params=["idle_cluster", "idle_postgres_cluster"], ids=["sqlite", "postgres"])
def any_db_cluster(request: pytest.FixtureRequest, make_shared_cluster: object) -> LocalCluster:
    # `make_shared_cluster` is requested here so that `check_for_leftovers` knows during setup that the test uses a
    # shared cluster.
    cluster: LocalCluster = request.getfixturevalue(request.param)
    return cluster


@pytest.fixture
def user(idle_cluster: LocalCluster) -> GrpcUser:
    """A new user on the `idle_cluster` cluster."""
    return new_user(idle_cluster)


@pytest.fixture
def anna(any_db_cluster: LocalCluster) -> GrpcUser:
    """A new user. The test runs once on SQLite and once on PostgreSQL."""
    return new_user(any_db_cluster)


@pytest.fixture(scope="module")
def zoe(idle_cluster: LocalCluster) -> GrpcUser:
    """A user on the `idle_cluster` cluster, shared by all the tests in a module."""
    return new_user(idle_cluster)


@pytest.fixture(scope="module")
def campay() -> Iterator[SandboxServer]:
    with SandboxServer() as sandbox:
        yield sandbox
