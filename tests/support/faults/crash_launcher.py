"""Run the program, but kill the process at a point chosen by the test.

The CRASH_ORDERS environment variable names a file. If the file contains `after put 2`, the process kills itself with
SIGKILL right after the second call to `put` since the file was written. Without the file, the program runs as usual.

    begin record_progress           an upload's transactions: "before" one begins, or "after" it commits
    commit_one                      an upload's last transaction
    put                             storing a chunk on all its nodes
    put_one                         storing a chunk on one of its nodes
    mark_requested                  the transaction before a payment request is sent to Campay
    record_reference complete       a payment's later transactions
    collect                         the request to Campay to collect money
    begin_draft take_step finish    copying a large folder or transferring a folder: the start, one step and the end
    restore_and_revoke              the transaction that restores a backup
    _write _add_version             steps within a commit: writing the rows for all its files, or for one
    _put _begin_anew                steps within a restore: inserting some rows, and the work after the last row
"""

from __future__ import annotations

import functools
import os
import signal
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc import cli
from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.gateway.chunks.replicated import ReplicatedStore
from cloudgrpc.gateway.integrations.campay.client import CampayClient
from cloudgrpc.gateway.meta.backups import node_backups, restoring
from cloudgrpc.gateway.meta.db import Database
from cloudgrpc.gateway.meta.transfers import commit_versions

if TYPE_CHECKING:
    from collections.abc import Callable

ORDERS_FILE = Path(os.environ["CRASH_ORDERS"])

_hit_counts: dict[str, int] = {}


def crash_if_requested(moment: str) -> None:
    """Kill this process if the `ORDERS_FILE` file names this crash point, for example "after put"."""
    try:
        orders = ORDERS_FILE.read_text()
    except FileNotFoundError:
        return
    where, _, number = orders.rpartition(" ")
    if where == moment:
        _hit_counts[orders] = _hit_counts.get(orders, 0) + 1
        if _hit_counts[orders] == int(number):
            os.kill(os.getpid(), signal.SIGKILL)


def with_crash_points(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        crash_if_requested(f"before {name}")
        result = function(*args, **kwargs)
        crash_if_requested(f"after {name}")
        return result

    return wrapper


def with_async_crash_points(function: Callable[..., Any], get_name: Callable[..., str]) -> Callable[..., Any]:
    @functools.wraps(function)
    async def wrapper(*args: Any, **kwargs: Any) -> Any:
        name = get_name(*args)
        crash_if_requested(f"before {name}")
        result = await function(*args, **kwargs)
        crash_if_requested(f"after {name}")
        return result

    return wrapper


def transaction_name(_database: Database, function: Callable[..., Any], *_: object) -> str:
    # A backup may run at any time, and its transactions have the same names as an upload's.
    if function in (node_backups.begin, node_backups.finish):
        return "backup"
    return (function.func if isinstance(function, functools.partial) else function).__name__


# Patch each function where its callers look it up. A transaction isn't committed until `Database.run` returns, so wrap
# that method rather than the transaction function.
Database.run = with_async_crash_points(Database.run, transaction_name)  # type: ignore[method-assign]
ReplicatedStore.put = with_async_crash_points(ReplicatedStore.put, lambda *args: "put")  # type: ignore[method-assign]
RemoteStore.put = with_async_crash_points(RemoteStore.put, lambda *args: "put_one")  # type: ignore[method-assign]
CampayClient.collect = with_async_crash_points(CampayClient.collect, lambda *args: "collect")  # type: ignore[method-assign]
commit_versions._add_version = with_crash_points("_add_version", commit_versions._add_version)
commit_versions.write_versions = with_crash_points("_write", commit_versions.write_versions)
restoring._insert_part = with_crash_points("_put", restoring._insert_part)
restoring._reset_stale_state = with_crash_points("_begin_anew", restoring._reset_stale_state)

if __name__ == "__main__":
    cli.main()
