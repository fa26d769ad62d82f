"""Make sure that a test leaves no queue, clock or mode behind on a cluster that later tests use.

Such a remainder fails some later test, depending on the order of the run. A clock or a mode fails the test that left
it. Jobs are deleted instead, because any upload or notice adds some, and waiting for them would take seconds.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import psutil

from cloudgrpc.core.jobs import MAIL

if TYPE_CHECKING:
    from support.cluster import Cluster

READ_ONLY = "SELECT 1 FROM cluster WHERE restored_at IS NOT NULL OR is_stopped"

# A job's key is its kind and its subject.
JobKey = tuple[str, str]


class SharedCluster:
    """A cluster that the tests of one file use, one after another."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._jobs_of_fixtures: set[JobKey] = set()
        self._reported: list[str] = []

    def begin_test(self) -> None:
        """Note the jobs that the module's fixtures have added. They are kept, because any test may wait for them."""
        self._jobs_of_fixtures = self._jobs()

    def end_test(self) -> list[str]:
        """Delete the test's jobs, and name what else it has left. No test is blamed for what an earlier one left."""
        with self._cluster.polling():
            self._delete(self._jobs() - self._jobs_of_fixtures)
            found = self._remainders()
        new = [remainder for remainder in found if remainder not in self._reported]
        self._reported = found
        return new

    def _remainders(self) -> list[str]:
        cluster = self._cluster
        running = [program for program in cluster.programs.values() if program.is_running]
        found = [f"a frozen {program.name}" for program in running if _is_frozen(program.pid)]
        if cluster.has_wrong_clock:
            found.append("a wrong clock")
        if self._has_database() and cluster.rows(READ_ONLY):
            found.append("a read-only drive")
        return found

    def _has_database(self) -> bool:
        """Without a running gateway, the database may not exist yet."""
        gateway = self._cluster.programs.get("gateway")
        return gateway is not None and gateway.is_running

    def _jobs(self) -> set[JobKey]:
        if not self._has_database():
            return set()
        return set(self._cluster.rows("SELECT kind, subject FROM job"))

    def _delete(self, jobs: set[JobKey]) -> None:
        """Delete jobs, and the notices that wait for them. An attempt that is running ends as usual."""
        if not jobs or not self._has_database():
            return
        mark = "%s" if self._cluster.database else "?"
        mails = [(subject,) for kind, subject in jobs if kind == MAIL.name]
        # Each row has its own transaction, because a longer one could deadlock with the gateway on PostgreSQL.
        with self._cluster.polling():
            for mail in mails:
                self._execute(f"DELETE FROM notice WHERE notice_id = {mark}", mail)
            for job in jobs:
                self._execute(f"DELETE FROM job WHERE kind = {mark} AND subject = {mark}", job)

    def _execute(self, statement: str, values: tuple[str, ...]) -> None:
        with self._cluster.transaction("rw") as cursor:
            cursor.execute(statement, values)


def _is_frozen(pid: int) -> bool:
    return psutil.Process(pid).status() == psutil.STATUS_STOPPED
