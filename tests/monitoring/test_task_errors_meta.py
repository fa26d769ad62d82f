"""Test how maintenance errors are counted across gateways, pauses and retries, and which of them get a warning."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any
from unittest import mock

import pytest

from cloudgrpc import errors
from cloudgrpc.config import Config
from cloudgrpc.core import jobs
from cloudgrpc.core.monitoring.admin_warnings import NodeOfflineWarning, ServerDiskFull
from cloudgrpc.core.monitoring.task_errors import TaskError, list_warnings
from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys
from cloudgrpc.gateway.actions.activity import ActivityMonitor
from cloudgrpc.gateway.actions.leases import MAINTENANCE_LEASE, Leases
from cloudgrpc.gateway.actions.maintenance import MaintenanceScheduler, MaintenanceTask
from cloudgrpc.gateway.actions.monitoring.task_errors import TaskErrorRecorder
from cloudgrpc.gateway.actions.payments.shop import Shop
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.monitoring import task_errors

if TYPE_CHECKING:
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from support.clusters.moved_clock import MovedClock
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

# PostgreSQL has its own clock, which the `clock` fixture doesn't move.
on_sqlite = pytest.mark.parametrize("database", ["sqlite"], indirect=True)


class Gateway:
    """A scheduler whose tasks raise `error`. Only "own" runs without a lease."""

    def __init__(self, database: Meta, clock: MovedClock, name: str, error: Exception | None = None) -> None:
        self.error = error
        self.is_paused = False
        self.recorder = TaskErrorRecorder(database.database, name)
        self._clock = clock
        tasks = {
            "led": MaintenanceTask(self._step, jobs=(jobs.CONTINUATION,)),
            "own": MaintenanceTask(self._step, lease=None),
        }
        activity = ActivityMonitor(database.database, 5)
        leases = Leases(database.database, [MAINTENANCE_LEASE], 5, activity.wake)
        self._scheduler = MaintenanceScheduler(
            tasks, activity, leases, self.recorder, round_s=5, paused=lambda: asyncio.sleep(0, self.is_paused)
        )

    def run(self, task: str, times: int = 1, every_s: int = 60) -> None:
        for _ in range(times):
            self._clock.advance(every_s)
            with suppress(RuntimeError, errors.CloudError):
                asyncio.run(self._scheduler.run_round(task))

    async def _step(self) -> None:
        if self.error:
            raise self.error


def warned(database: Meta, *others: AdminWarning) -> list[str]:
    return [warning.task for warning in list_warnings(database.run(task_errors.list_current), others)]


@on_sqlite
def test_brief_failure_is_counted_without_warning_and_forgotten_after_a_day(database: Meta, clock: MovedClock) -> None:
    gateway = Gateway(database, clock, "a", RuntimeError())
    gateway.run("led", times=10, every_s=1)
    assert warned(database) == []
    gateway.error = None
    gateway.run("led")
    (record,) = database.run(task_errors.list_current)
    assert (record.error_count, record.consecutive_errors) == (10, 0)
    gateway.run("led", every_s=86_500)
    assert database.run(task_errors.list_current) == []


def test_successful_runs_write_nothing(database: Meta, clock: MovedClock) -> None:
    Gateway(database, clock, "a").run("led", times=2)
    assert database.rows("SELECT * FROM task_error_log") == []


@on_sqlite
def test_next_leader_clears_leased_task_but_not_another_gateways_own(database: Meta, clock: MovedClock) -> None:
    healthy = Gateway(database, clock, "a")
    healthy.run("led")
    broken = Gateway(database, clock, "b", RuntimeError())
    broken.run("led", times=3)
    broken.run("own", times=3)
    assert warned(database) == ["led", "own"]

    healthy.recorder.reload()
    healthy.run("led")
    healthy.run("own")
    assert warned(database) == ["own"]
    clock.advance(3600)
    assert warned(database) == [], "the broken gateway has been removed"


@on_sqlite
def test_paused_task_has_not_recovered_even_after_restart(database: Meta, clock: MovedClock) -> None:
    Gateway(database, clock, "a", RuntimeError()).run("led", times=3)
    restarted = Gateway(database, clock, "a")
    restarted.is_paused = True
    restarted.run("led", times=3, every_s=1500)
    assert warned(database) == ["led"]
    restarted.is_paused = False
    restarted.run("led")
    assert warned(database) == []


@on_sqlite
def test_task_has_not_recovered_while_its_failed_job_waits_for_a_retry(database: Meta, clock: MovedClock) -> None:
    database.run(queue.add, jobs.CONTINUATION, "erase")
    attempt = database.run(queue.claim, jobs.CONTINUATION, "erase")
    database.run(queue.fail, attempt, "RuntimeError", is_fault=True)
    gateway = Gateway(database, clock, "a")
    for error in (RuntimeError(), None) * 3:
        gateway.error = error
        gateway.run("led")
    assert warned(database) == ["led"]
    database.run(queue.remove, jobs.CONTINUATION, "erase")
    gateway.run("led")
    assert warned(database) == []


@on_sqlite
def test_warning_is_left_out_only_if_another_explains_that_error(database: Meta, clock: MovedClock) -> None:
    Gateway(database, clock, "a", errors.QuorumMissed(stored=0, quorum=1)).run("led", times=3)
    Gateway(database, clock, "a", errors.DatabaseUnavailable(reason="no space")).run("own", times=3)
    assert warned(database) == ["led", "own"]
    assert warned(database, NodeOfflineWarning(node_id="node1")) == ["own"]
    assert warned(database, ServerDiskFull(free_bytes=0, folder="/data")) == ["led"]


@pytest.mark.parametrize(
    "error",
    [
        ValueError("https://sms.example/?key=secret"),
        errors.CopiesUnreachable(name="secret.pdf"),
        errors.MailFailed.with_message("secret@example.org was rejected"),
        errors.DatabaseUnavailable(reason="deadlock\nDETAIL: email = secret@example.org"),
    ],
)
def test_error_description_leaves_out_private_details(error: Exception) -> None:
    assert "secret" not in TaskError.from_exception(error).message


@on_sqlite
@pytest.mark.parametrize("task", ["device backups", "shop"])
def test_failed_scan_is_not_skipped_as_if_it_had_succeeded(database: Meta, task: str) -> None:
    unused: Any = mock.Mock(new_account_bytes=0)
    step, table = {
        "device backups": (
            AccessKeys(database.database, str, str, unused, is_at_home=False).watch_backups,
            "missing_file",
        ),
        "shop": (Shop(database.database, unused, Config(), unused, unused).run_maintenance, "countdown"),
    }[task]
    database.sql(f"ALTER TABLE {table} RENAME TO hidden")
    for _ in range(2):
        with pytest.raises(Exception, match="no such table"):
            asyncio.run(step())
