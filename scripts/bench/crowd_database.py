"""Run PostgreSQL for the load test the way `setup` installs it: with default settings, on a Unix socket."""

from __future__ import annotations

from contextlib import closing, suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import psutil

from support.runs.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from contextlib import ExitStack

    from support.servers.postgres import Database


class DeployedPostgres(Postgres):
    """A PostgreSQL server that, unlike the test server, flushes commits and collects statistics."""

    settings = ("synchronous_commit=on",)

    @classmethod
    def started(cls, cleanup: ExitStack) -> DeployedPostgres:
        server = cls(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(server.stop)
        return server

    def fresh_database(self, template: Database | None = None) -> Database:
        """Return a new database on the server's Unix socket, which is reachable from every network namespace."""
        return replace(super().fresh_database(template), host=str(self.folder))

    @property
    def process(self) -> psutil.Process:
        """The parent process of the PostgreSQL server."""
        pid, *_ = (self.folder / "data" / "postmaster.pid").read_text().split()
        return psutil.Process(int(pid))

    def memory_mb(self) -> float:
        """Return the total memory of the server's processes.

        Uses the proportional set size, so that shared pages are only counted once.
        """
        parent = self.process
        total_bytes = 0
        for process in (parent, *parent.children()):
            with suppress(psutil.NoSuchProcess):
                total_bytes += process.memory_full_info().pss
        return total_bytes / 1e6
