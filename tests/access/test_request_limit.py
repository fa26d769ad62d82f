"""Test that signed-in requests over the request limit are delayed, in a limited queue, instead of being rejected."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.machine_clocks import MachineClocks
from cloudgrpc.core.accounts.rate_limit import RateLimit, try_reserve
from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.errors import TooManyCalls
from cloudgrpc.gateway.actions.accounts.rate_limiter import (
    BURST_S,
    MAX_WAITING,
    MAX_WAITING_PER_CLIENT,
    PeerLimiter,
    RateLimiter,
)
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.mounts import run
from support.clusters.settings import IDLE
from support.processes.program import free_port


def count_outcomes(requests):
    """Start all the requests at once, and return how many of them started, are waiting and were rejected."""

    async def start_all():
        tasks = [asyncio.create_task(request) for request in requests]
        await asyncio.sleep(0)
        rejected = [task for task in tasks if task.done() and isinstance(task.exception(), TooManyCalls)]
        waiting = [task for task in tasks if not task.done()]
        return len(tasks) - len(waiting) - len(rejected), len(waiting), len(rejected)

    return asyncio.run(start_all())


class StoppedClocks(MachineClocks):
    def running_s(self):
        return 1000.0


@pytest.fixture
def stopped_clock():
    real = clock.get_source()
    clock.set_source(StoppedClocks())
    yield
    clock.set_source(real)


@pytest.mark.quick
def test_requests_after_burst_are_spaced_evenly():
    rule, due_at, delays = RateLimit("", every_us=100, at_once=2), 0, []
    for _ in range(5):
        due_at, delay_us = try_reserve(rule, due_at, now=1000)
        delays.append(delay_us)
    assert delays == [0, 0, 100, 200, 300]


@pytest.mark.quick
@pytest.mark.usefixtures("stopped_clock")
def test_request_waits_up_to_five_seconds():
    limiter = RateLimiter(2)
    assert count_outcomes(limiter.take_or_wait("key") for _ in range(33)) == (2 * BURST_S, 10, 3)


@pytest.mark.quick
@pytest.mark.usefixtures("stopped_clock")
def test_queue_is_limited_per_client_and_overall():
    limiter = RateLimiter(100, burst_s=1)
    assert count_outcomes(limiter.take_or_wait("key") for _ in range(400))[1] == MAX_WAITING_PER_CLIENT
    requests = (limiter.take_or_wait(f"key {number % 20}") for number in range(4000))
    assert count_outcomes(requests)[1] == MAX_WAITING


@pytest.mark.quick
@pytest.mark.usefixtures("stopped_clock")
def test_address_limit_only_delays_where_someone_is_signed_in():
    limiter, office, visitor = PeerLimiter(1), PeerInfo(host="192.0.2.1"), PeerInfo(host="192.0.2.2")
    limiter.mark_signed_in(office)
    assert count_outcomes(limiter.take(office) for _ in range(17)) == (BURST_S, 5, 2)
    assert count_outcomes(limiter.take(visitor) for _ in range(17)) == (BURST_S, 0, 7)


@pytest.mark.release
@pytest.mark.parametrize("setting", ["limits_calls_per_second", "limits_peer_calls_per_second"])
def test_rclone_over_request_limit_uploads_every_file(make_cluster, tmp_path, setting):
    cluster = make_cluster(nodes=2, capacity_gb=200, web_port=free_port(), **{**IDLE, setting: 8})
    dav = DavClient(new_user(cluster))
    local = tmp_path / "Documents"
    local.mkdir()
    names = [f"{number:02}.txt" for number in range(45)]
    for name in names:
        (local / name).write_text(name)
    remote = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key)
    run(
        tmp_path,
        "rclone",
        "sync",
        local,
        ":webdav:copy",
        *remote,
        "--transfers=8",
        "--retries=1",
        "--low-level-retries=1",
    )
    assert dav.user.names(dav.user.resolve("/copy").folder.folder_id) == names
