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

from cloudgrpc.actions.monitoring.overload import (
    CALLS_PER_ROUND,
    LONG_QUEUE,
    MAX_WAIT_S,
    WARNING_REFUSALS,
    WARNING_S,
    Overload,
)
from cloudgrpc.client.outages import Outages
from cloudgrpc.client.patient_session import PatientSession
from cloudgrpc.client.session import Gateway
from cloudgrpc.errors import Overloaded
from cloudgrpc.meta.monitoring import overload_warnings
from cloudgrpc.meta.transfers.models import Upload
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import Dav
from support.clients.grpc_user import CALL_S
from support.every_rpc import admin_key
from support.metadata import transfers
from support.program import HOST, free_port
from support.settings import CALM
from support.waiting import until

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from cloudgrpc.meta.accounts.accounts import Caller
    from support.cluster import Cluster
    from support.metadata.meta_database import Meta


@pytest.mark.quick
def test_a_crowd_begins_a_few_calls_in_each_round_and_a_flood_delays_no_other_address(database: Meta) -> None:
    overload, begun = Overload(database.database), list[str]()

    async def call(address: str) -> None:
        await overload.admit(address)
        begun.append(address)

    async def work() -> None:
        calls = asyncio.gather(*map(call, ["flood"] * 900 + ["neighbour"]))
        while not calls.done():
            before = len(begun)
            await asyncio.sleep(0)  # like a sign-in waiting between two steps
            assert len(begun) - before <= CALLS_PER_ROUND
        await calls

    asyncio.run(work())
    assert begun.index("neighbour") <= CALLS_PER_ROUND + 1
    assert overload.turns.taken == 0


@pytest.mark.quick
def test_callers_who_are_not_known_yet_close_the_queue_and_every_gateway_warns_of_the_refusals(
    database: Meta, clock: Any
) -> None:
    db, may_end = database.database, threading.Event()
    overload, leader = Overload(db), Overload(db)

    async def work() -> None:
        reads = asyncio.gather(*(db.read(may_end.wait) for _ in range(2 * LONG_QUEUE)))
        try:
            calls = [asyncio.create_task(overload.admit(str(n))) for n in range(CALLS_PER_ROUND + WARNING_REFUSALS)]
            await until(lambda: overload.turns.waiting == WARNING_REFUSALS or all(call.done() for call in calls))
            clock.advance(MAX_WAIT_S)
            ends = await asyncio.gather(*calls, return_exceptions=True)
        finally:
            may_end.set()
        await reads
        assert sum(isinstance(end, Overloaded) for end in ends) == WARNING_REFUSALS
        await overload.admit("later")
        await overload.renew_warning(int(WARNING_S * 1e6))
        assert [concern.code for concern in await leader.concerns()] == ["overloaded"]
        assert overload.turns.taken == 0

    asyncio.run(work())


@pytest.mark.quick
def test_the_warning_of_an_overload_ends_unless_it_is_renewed(database: Meta) -> None:
    hour_us = 3_600_000_000
    assert not database.read(overload_warnings.is_active)
    for _ in range(2):
        database.run(overload_warnings.renew, hour_us)
        assert database.read(overload_warnings.is_active)
        database.age("overload_warning", "until_at", 2 * hour_us)
        assert not database.read(overload_warnings.is_active)


@pytest.mark.quick
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_a_heartbeat_and_a_save_pass_the_queued_beginnings_of_large_uploads(database: Meta, alice: Caller) -> None:
    db, gateway, may_end = (
        database.database,
        transfers.Gateway(database, transfers.three_nodes(database)),
        threading.Event(),
    )

    async def phone(number: int) -> None:
        request = transfers.upload_request(alice, f"{number}.bin", 3_000_000)
        await gateway.uploads.upload(request, transfers.hanging_up([], asyncio.Event()))

    async def save() -> int:
        await Overload(db).admit("bystander")
        return await db.run(Upload.select().count)

    async def work() -> None:
        blocking = asyncio.create_task(db.run(may_end.wait))
        try:
            await until(lambda: db.lanes["write"].busy)
            phones = [asyncio.create_task(phone(number)) for number in range(20)]
            begun_before = asyncio.gather(save(), db.run(Upload.select().count))
            await until(lambda: db.queued == 22)
        finally:
            may_end.set()
        assert await begun_before == [0, 0]
        for task in phones:
            task.cancel()
        await asyncio.gather(blocking, *phones, return_exceptions=True)

    asyncio.run(work())


def test_a_standing_queue_refuses_files_but_not_sign_in_or_payment_and_clients_wait(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster = make_cluster(nodes=1, movable=True, web_port=free_port(), http_port=(metrics_port := free_port()), **CALM)
    alice = cluster.enroll("alice@example.com")
    dav, reports = Dav(alice), list[str]()
    changes: list[Any] = []
    status = pb.SystemStatusRequest(admin_key=admin_key(cluster))
    listing = pb.ListFilesRequest(session_token=alice.token)
    http = requests.Session()
    http.trust_env, login = False, b64encode(f"{alice.email}:{dav.key}".encode()).decode()

    def after_waits(condition: Callable[[], object]) -> None:
        def is_met() -> object:
            for _ in range(LONG_QUEUE // 4):
                folder = pb.CreateFolderRequest(session_token=alice.token, folder_name=str(len(changes)))
                changes.append(cluster.files.CreateFolder.future(folder))
            cluster.jump(MAX_WAIT_S)
            return condition()

        cluster.wait(is_met)

    with Gateway(cluster.address) as gateway, ThreadPoolExecutor(1) as thread:
        session = PatientSession(gateway, alice.token, Outages(gateway, None, reports.append))
        with cluster.transaction("rw") as database:
            database.execute("BEGIN IMMEDIATE")
            after_waits(lambda: sum(change.done() for change in changes) >= WARNING_REFUSALS)
            with closing(HTTPConnection(HOST, dav.port, timeout=CALL_S)) as line:
                # Send this before the clock moves again, because the gateway closes a connection if the request is
                # late.
                line.request("PROPFIND", dav.root, headers={"Depth": "0", "Authorization": f"Basic {login}"})
                poll = thread.submit(line.getresponse)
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
    made = sum(change.exception(CALL_S) is None for change in changes)
    assert cluster.rows("SELECT count(*) FROM entry WHERE parent_id IS NOT NULL") == [(made,)]
    metrics = http.get(f"http://{HOST}:{metrics_port}/metrics", timeout=CALL_S).text
    assert 'cloudgrpc_turn_wait_seconds_total{resource="database_readers"}' in metrics
