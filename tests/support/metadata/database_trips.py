"""Count the round trips between a gateway and PostgreSQL for a save. Used by a test and by the benchmark."""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from support.clients.dav_client import DavClient
    from support.servers.tcp_proxy import TcpProxy

MAX_TRIPS = {"a new file": 34, "an overwrite": 46}
SAVED_BYTES = 4000

# A read's COMMIT is sent after its response.
LAST_COMMIT_S = 0.02


def count_save_trips(app: DavClient, proxy: TcpProxy) -> dict[str, int]:
    """Save a new file and overwrite it. Maintenance and new connections can only add trips, so use the lowest count."""
    path = f"/{os.urandom(8).hex()}.bin"
    trips = {}
    for name, status in zip(MAX_TRIPS, (201, 204), strict=True):
        before = proxy.up.reads
        app("PUT", path, status, os.urandom(SAVED_BYTES))
        time.sleep(LAST_COMMIT_S)
        trips[name] = proxy.up.reads - before
    return trips
