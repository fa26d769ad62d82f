"""Check that an overloaded gateway reports the overload and prioritises sign-in and payments, and that our clients
wait.
"""

from __future__ import annotations

import asyncio
import threading
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.client.outages import OutageWaiter
from cloudgrpc.client.patient_session import RetryingSession
from cloudgrpc.client.session import Gateway
from cloudgrpc.errors import Overloaded
from cloudgrpc.gateway.actions.monitoring.overload import (
    MAX_DB_QUEUE_LENGTH,
    MAX_WAIT_S,
    REJECTION_RESET_S,
    REQUESTS_PER_ITERATION,
    WARN_AFTER_REJECTIONS,
    AdmissionControl,
)
from cloudgrpc.gateway.meta.monitoring import overload_warnings
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.metadata import transfers
from support.processes.program import HOST, free_port
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.clusters.cluster import LocalCluster
    from support.metadata.meta_database import Meta


@pytest.mark.quick
def test_admission_is_limited_per_iteration_and_flood_does_not_delay_other_addresses(database: Meta) -> None:
    overload, started = AdmissionControl(database.database), list[str]()

    async def call(address: str) -> None:
        await overload.admit(address)
        started.append(address)

    async def work() -> None:
        calls = asyncio.gather(*map(call, ["flood"] * 900 + ["neighbour"]))
        while not calls.done():
            before = len(started)
            await asyncio.sleep(0)  # like a sign-in waiting between two steps
            assert len(started) - before <= REQUESTS_PER_ITERATION
        await calls

    asyncio.run(work())
    assert started.index("neighbour") <= REQUESTS_PER_ITERATION + 1
    assert overload.turns.taken == 0


@pytest.mark.both_databases
@pytest.mark.quick
def test_unauthenticated_calls_fill_queue_and_every_gateway_warns_of_rejections(database: Meta, clock: Any) -> None:
    db, may_end = database.database, threading.Event()
    overload, leader = AdmissionControl(db), AdmissionControl(db)

    async def work() -> None:
        reads = asyncio.gather(*(db.read(may_end.wait) for _ in range(2 * MAX_DB_QUEUE_LENGTH)))
        try:
            calls = [
                asyncio.create_task(overload.admit(str(n)))
                for n in range(REQUESTS_PER_ITERATION + WARN_AFTER_REJECTIONS)
            ]
            await async_wait_until(
                lambda: overload.turns.waiting == WARN_AFTER_REJECTIONS or all(call.done() for call in calls)
            )
            clock.advance(MAX_WAIT_S)
            results = await asyncio.gather(*calls, return_exceptions=True)
        finally:
            may_end.set()
        await reads
        assert sum(isinstance(result, Overloaded) for result in results) == WARN_AFTER_REJECTIONS
        await overload.admit("later")
        await overload.renew_warning(int(REJECTION_RESET_S * 1e6))
        assert [warning.code for warning in await leader.get_warnings()] == ["overloaded"]
        assert overload.turns.taken == 0

    asyncio.run(work())


@pytest.mark.quick
def test_overload_warning_expires_unless_renewed(database: Meta) -> None:
    hour_us = 3_600_000_000
    assert not database.read(overload_warnings.is_active)
    for _ in range(2):
        database.run(overload_warnings.renew, hour_us)
        assert database.read(overload_warnings.is_active)
        database.age("overload_warning", "until_at", 2 * hour_us)
        assert not database.read(overload_warnings.is_active)


@pytest.mark.quick
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_heartbeat_and_save_run_before_queued_large_upload_starts(database: Meta, alice: Caller) -> None:
    db, gateway, may_end = (
        database.database,
        transfers.Gateway(database, transfers.three_nodes(database)),
        threading.Event(),
    )

    async def phone(number: int) -> None:
        request = transfers.upload_request(alice, f"{number}.bin", 3_000_000)
        await gateway.uploads.upload(request, transfers.stalling_reader([], asyncio.Event()))

    async def save() -> int:
        await AdmissionControl(db).admit("bystander")
        return await db.run(Upload.select().count)

    async def work() -> None:
        blocking = asyncio.create_task(db.run(may_end.wait))
        try:
            await async_wait_until(lambda: db.lanes["write"].busy)
            phones = [asyncio.create_task(phone(number)) for number in range(20)]
            counts_before = asyncio.gather(save(), db.run(Upload.select().count))
            await async_wait_until(lambda: db.queued == 22)
        finally:
            may_end.set()
        assert await counts_before == [0, 0]
        for task in phones:
            task.cancel()
        await asyncio.gather(blocking, *phones, return_exceptions=True)

    asyncio.run(work())


def test_overload_rejects_file_calls_but_not_sign_in_or_payments_and_clients_wait(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, movable=True, web_port=free_port(), http_port=(metrics_port := free_port()), **IDLE)
    alice = cluster.enroll("alice@example.com")
    dav, reports = DavClient(alice), list[str]()
    changes: list[Any] = []
    status = pb.SystemStatusRequest(admin_key=admin_key(cluster))
    listing = pb.ListFilesRequest(session_token=alice.token)
    http = requests.Session()
    http.trust_env, login = False, b64encode(f"{alice.email}:{dav.key}".encode()).decode()

    def after_waits(condition: Callable[[], object]) -> None:
        def is_met() -> object:
            for _ in range(MAX_DB_QUEUE_LENGTH // 4):
                folder = pb.CreateFolderRequest(session_token=alice.token, folder_name=str(len(changes)))
                changes.append(cluster.files.CreateFolder.future(folder))
            cluster.jump_clock(MAX_WAIT_S)
            return condition()

        cluster.wait(is_met)

    with Gateway(cluster.address) as gateway, ThreadPoolExecutor(1) as thread:
        session = RetryingSession(gateway, alice.token, OutageWaiter(gateway, None, reports.append))
        with cluster.transaction("rw") as database:
            database.execute("BEGIN IMMEDIATE")
            after_waits(lambda: sum(change.done() for change in changes) >= WARN_AFTER_REJECTIONS)
            with closing(HTTPConnection(HOST, dav.port, timeout=CALL_S)) as connection:
                # Send this before the clock moves again, because the gateway closes a connection if the request is
                # late.
                connection.request("PROPFIND", dav.root, headers={"Depth": "0", "Authorization": f"Basic {login}"})
                poll = thread.submit(connection.getresponse)
                after_waits(poll.done)
            assert poll.result().status == 503
            assert 1 <= int(poll.result().headers["Retry-After"]) <= 5
            assert cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=alice.token)).email == alice.email
            cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest())
            waiting = thread.submit(session.call, gateway.files.ListFiles, listing)
            after_waits(lambda: reports)
        assert isinstance(waiting.result(CALL_S), pb.ListFilesResponse)
    cluster.wait(lambda: "overloaded" in {one.kind for one in cluster.admin.GetSystemStatus(status).concerns})
    assert "is overloaded" in reports[0]
    created_count = sum(change.exception(CALL_S) is None for change in changes)
    assert cluster.rows("SELECT count(*) FROM entry WHERE parent_id IS NOT NULL") == [(created_count,)]
    metrics = http.get(f"http://{HOST}:{metrics_port}/metrics", timeout=CALL_S).text
    assert 'cloudgrpc_turn_wait_seconds_total{resource="database_readers"}' in metrics
