"""Tests that kill the gateway during a batch upload of small files. Afterwards, either all files exist or none do."""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING

import pytest

from support.clients.grpc_user import GrpcUser, small_file
from support.clusters.cluster import LocalCluster
from uploads.test_gateway_crashes import QUICK, GatewayCrashHarness

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from support.servers.postgres import Postgres

pytestmark = pytest.mark.slow

FILES = [small_file(f"file{number}", b"new %d" % number, request_id=f"{number}") for number in range(10)]
SIZE = sum(len(file.content) for file in FILES)
NUMBERS = itertools.count(1)
COMMITTED = "after commit_all 1"
SOAK = pytest.mark.soak
CRASH_POINTS = ["after begin_all 1", "after put 5", pytest.param("before commit_all 1", marks=SOAK), COMMITTED]
CRASH_POINTS += [pytest.param(f"after _add_version {number}", marks=SOAK) for number in (1, 10)]


class BatchCrashHarness(GatewayCrashHarness):
    def send(self, user: GrpcUser, _request_id: str) -> object:
        return user.upload_small(*FILES)


@pytest.fixture(scope="module", params=["sqlite", pytest.param("postgres", marks=SOAK)])
def crashes(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, postgres: Postgres
) -> Iterator[BatchCrashHarness]:
    database = postgres.fresh_database() if request.param == "postgres" else None
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("CRASH_ORDERS", "orders")
        cluster = LocalCluster(tmp_path_factory.mktemp("batches"), nodes=0, capacity_gb=200, database=database, **QUICK)
        try:
            batches = BatchCrashHarness(cluster)
            batches.start()
            yield batches
        finally:
            cluster.close()
            if database is not None:
                postgres.drop(database)


@pytest.mark.sample
@pytest.mark.parametrize("moment", CRASH_POINTS)
def test_crash_during_batch_stores_all_files_or_none(crashes: BatchCrashHarness, moment: str) -> None:
    user = crashes.cluster.enroll(f"person{next(NUMBERS)}@example.org")
    assert crashes.crash(user, moment) == -9, "it did crash"
    before = user.names()
    assert len(before) == (len(FILES) if moment == COMMITTED else 0)
    assert crashes.cluster.used_bytes(user.email)[0] == (SIZE if before else 0)
    outcomes = user.upload_small(*FILES)
    assert_all_stored(user, outcomes)
    assert user.upload_small(*FILES) == outcomes


def test_crashed_batch_is_cleaned_up_if_never_retried(crashes: BatchCrashHarness) -> None:
    user = crashes.cluster.enroll("gone@example.org")
    crashes.crash(user, "after put 5")
    crashes.settle()
    assert user.names() == []
    assert crashes.cluster.used_bytes(user.email) == (0, 0)
    assert crashes.cluster.rows("SELECT * FROM upload_chunk") == []


def assert_all_stored(user: GrpcUser, outcomes: Sequence[pb.UploadOutcome]) -> None:
    assert [outcome.version for outcome in outcomes] == [1] * len(FILES)
    assert sorted(user.names()) == sorted(file.metadata.filename for file in FILES)
    for file, outcome in zip(FILES, outcomes, strict=True):
        assert user.download(outcome.file_id) == file.content
    assert user.cluster.used_bytes(user.email) == (SIZE, 0)
