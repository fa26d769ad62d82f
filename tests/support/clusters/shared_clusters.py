"""Stop tests from leaving queued jobs, a wrong clock or a changed mode on a shared cluster.

Leftover state makes some later test fail, depending on the test order. So a test that leaves a wrong clock or a changed
mode fails itself. Jobs are deleted instead, because every upload or notification adds some, and waiting for them would
take seconds.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import psutil

from cloudgrpc.core.jobs import EMAIL

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

READ_ONLY_QUERY = "SELECT 1 FROM cluster WHERE restored_at IS NOT NULL OR is_stopped"

# A job's kind and subject.
JobKey = tuple[str, str]


class SharedCluster:
    """A cluster shared by the tests in one file, which use it one at a time."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._jobs_of_fixtures: set[JobKey] = set()
        self._reported: list[str] = []

    def begin_test(self) -> None:
        """Record the jobs added by the module's fixtures. They're kept because any test may wait for them."""
        self._jobs_of_fixtures = self._list_jobs()

    def end_test(self) -> list[str]:
        """Delete the test's jobs and return a list of any other state it left behind.

        Anything already reported for an earlier test is left out.
        """
        with self._cluster.polling():
            self._delete_jobs(self._list_jobs() - self._jobs_of_fixtures)
            leftovers = self._find_leftovers()
        new = [leftover for leftover in leftovers if leftover not in self._reported]
        self._reported = leftovers
        return new

    def _find_leftovers(self) -> list[str]:
        cluster = self._cluster
        running = [program for program in cluster.programs.values() if program.is_running]
        leftovers = [f"a frozen {program.name}" for program in running if _is_frozen(program.pid)]
        if cluster.has_wrong_clock:
            leftovers.append("a wrong clock")
        if self._has_database() and cluster.rows(READ_ONLY_QUERY):
            leftovers.append("a read-only drive")
        return leftovers

    def _has_database(self) -> bool:
        """Return whether the gateway is running. If it isn't, the database may not exist yet."""
        gateway = self._cluster.programs.get("gateway")
        return gateway is not None and gateway.is_running

    def _list_jobs(self) -> set[JobKey]:
        if not self._has_database():
            return set()
        return set(self._cluster.rows("SELECT kind, subject FROM job"))

    def _delete_jobs(self, jobs: set[JobKey]) -> None:
        """Delete jobs and their pending notifications. An attempt that's already running finishes normally."""
        if not jobs or not self._has_database():
            return
        placeholder = "%s" if self._cluster.database else "?"
        emails = [(subject,) for kind, subject in jobs if kind == EMAIL.name]
        # Use one transaction per row, because a longer one could deadlock with the gateway on PostgreSQL.
        with self._cluster.polling():
            for email in emails:
                self._execute(f"DELETE FROM notice WHERE notice_id = {placeholder}", email)
            for job in jobs:
                self._execute(f"DELETE FROM job WHERE kind = {placeholder} AND subject = {placeholder}", job)

    def _execute(self, statement: str, values: tuple[str, ...]) -> None:
        with self._cluster.transaction("rw") as cursor:
            cursor.execute(statement, values)


def _is_frozen(pid: int) -> bool:
    return psutil.Process(pid).status() == psutil.STATUS_STOPPED
