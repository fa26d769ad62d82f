"""Count the statements that PostgreSQL runs and plans for typical requests.

Used by a test and by the benchmark.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple

from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.grpc_user import small_file
from support.files import media_files
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

PHOTOS = 12
SAVED_BYTES = 4000
POLL = "a desktop app's poll"
SCREEN = f"a screen of {PHOTOS} photos"
SAVE = "saving 4 kB"
IDLE = "idle, per second"


class StatementCounts(NamedTuple):
    statements: float
    planned: float


TARGET_COUNTS = {
    IDLE: StatementCounts(30, 10),
    POLL: StatementCounts(12, 2),
    SCREEN: StatementCounts(28, 4),
    SAVE: StatementCounts(60, 6),
}


class CountingPostgres(Postgres):
    """A PostgreSQL server with default settings and pg_stat_statements, which doesn't count statements run by
    triggers.
    """

    settings = ("shared_preload_libraries=pg_stat_statements", "pg_stat_statements.track_planning=on")

    def start(self) -> None:
        super().start()
        self._sql("CREATE EXTENSION IF NOT EXISTS pg_stat_statements")

    def count_statements(self, work: Callable[[], object]) -> StatementCounts:
        """Count the statements that the clusters on this PostgreSQL server run and plan during `work`."""
        self._sql("SELECT pg_stat_statements_reset()")
        work()
        statements = self.last_statements()
        return StatementCounts(sum(calls for calls, _, _ in statements), sum(plans for _, plans, _ in statements))

    def last_statements(self) -> list[tuple[int, int, str]]:
        """Return how many times each statement was run and planned since the counters were last reset."""
        condition = "dbid <> (SELECT oid FROM pg_database WHERE datname = 'postgres')"
        return self._sql(f"SELECT calls, plans, query FROM pg_stat_statements WHERE {condition} ORDER BY 1 DESC")


def prepare_typical_requests(cluster: LocalCluster) -> dict[str, Callable[[], object]]:
    """Create a customer with one screen of photos, and return their typical requests by name."""
    user = cluster.enroll("customer@example.org")
    photo = media_files.jpeg(size=(400, 300))
    user.upload_small(*(small_file(f"{number}.jpg", photo + os.urandom(16)) for number in range(PHOTOS)))
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state = 'waiting'"), what="the previews")
    browser = CookieClient(user)
    desktop = DavClient(user, "/remote.php/webdav", for_device=True)

    def show_screen() -> None:
        listed = browser.post("/api/FileService/ListPhotos", json={"pageSize": PHOTOS}).json()
        names = ["{fileId}.{version}".format(**item["file"]) for item in listed["found"]]
        assert sum(bool(part.content) for part in browser.thumbnails(*names).values()) == PHOTOS

    return {
        POLL: lambda: desktop.properties("/", "getetag"),
        SCREEN: show_screen,
        SAVE: lambda: browser.upload(f"{os.urandom(8).hex()}.txt", os.urandom(SAVED_BYTES)),
    }
