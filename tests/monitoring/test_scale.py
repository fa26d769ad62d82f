"""Test that a gateway with 100,000 files and 1,000,000 chunks reports correct figures in bounded memory.

For timings on a large cluster, see scripts/bench/scale.py.
"""

from __future__ import annotations

import hashlib
import re
import sqlite3
from contextlib import closing
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]

FOLDERS, FILES, CHUNKS_PER_FILE, ACCOUNTS, EVENTS = 1_000, 100_000, 10, 1_000, 300_000
CHUNKS = FILES * CHUNKS_PER_FILE
CHUNK_BYTES = 4096
NODES = 4
MAX_MIB = 600  # the gateway's memory limit; SQLite caches 64 MB for each of its five connections

# The column "one" counts up from 0. md5 turns it into IDs that are as evenly distributed as random ones.
SERIES = "WITH RECURSIVE series(one) AS (SELECT 0 UNION ALL SELECT one + 1 FROM series WHERE one < {count} - 1) "
INSERTS = [
    (
        ACCOUNTS,
        """INSERT INTO account
            (account_id, email, full_name, quota_bytes, used_bytes, reserved_bytes, root_id, created_at)
        SELECT md5('a' || one), 'person' || one || '@example.org', 'A Person', 1 << 30, 0, 0, md5('r' || one), one
        FROM series""",
    ),
    (
        ACCOUNTS,
        """INSERT INTO entry (entry_id, account_id, kind, name, name_key, created_at, modified_at)
        SELECT md5('r' || one), md5('a' || one), 'folder', '', '', 1, 1 FROM series""",
    ),
    (
        FOLDERS,
        """INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, created_at, modified_at)
        SELECT md5('d' || one), '{account}', '{root}', 'folder', 'd' || one, 'd' || one, 1, 1 FROM series""",
    ),
    (
        FILES,
        f"""INSERT INTO entry
            (entry_id, account_id, parent_id, kind, name, name_key, version_id, created_at, modified_at)
        SELECT md5('f' || one), '{{account}}', md5('d' || (one % {FOLDERS})), 'file', 'f' || one, 'f' || one,
            md5('v' || one), 1, 1
        FROM series""",
    ),
    (
        FILES,
        f"""INSERT INTO version (version_id, entry_id, number, size_bytes, digest, mime_type, created_at)
        SELECT md5('v' || one), md5('f' || one), 1, {CHUNKS_PER_FILE * CHUNK_BYTES}, 'blake3:00', 'text/plain', 1
        FROM series""",
    ),
    (
        CHUNKS,
        f"""INSERT INTO chunk (chunk_id, length, checksum, created_at)
        SELECT md5('c' || one), {CHUNK_BYTES}, '{"0" * 32}', 1 FROM series""",
    ),
    (
        CHUNKS,
        f"""INSERT INTO extent (version_id, position, chunk_id, length)
        SELECT md5('v' || (one / {CHUNKS_PER_FILE})), one % {CHUNKS_PER_FILE}, md5('c' || one), {CHUNK_BYTES}
        FROM series""",
    ),
    *(
        (
            CHUNKS,
            f"""INSERT INTO copy (chunk_id, node_id, state, created_at)
            SELECT md5('c' || one), 'node' || (1 + (one + {copy}) % {NODES}), 'good', 1 FROM series""",
        )
        for copy in (0, 1)
    ),
    (
        EVENTS,
        f"""INSERT INTO event (at, kind, account_id, message)
        SELECT one, 'copy.made', md5('a' || (one % {ACCOUNTS})), 'something happened' FROM series""",
    ),
]
SETTINGS = {
    "drive_new_account_mb": 8192,
    "upkeep_round_s": 5,
    "upkeep_inventory_s": 1_000_000,  # must not run, because the nodes don't have these chunks
    "upkeep_scrub_days": 10_000,
    "upkeep_event_days": 36_000,
    "cluster_heartbeat_s": 5,
    "cluster_offline_after_s": 60,
    "cluster_node_timeout_s": 20,
}


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_a_million_chunks_are_counted_and_reported_in_bounded_memory(
    make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest, engine: str
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=NODES, database=database, as_deployed=True, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    cluster.stop_gateway()
    fill(cluster, alice)
    cluster.start_gateway()
    cluster.wait(lambda: len(cluster.online()) == NODES, what="all nodes online")

    check_status(cluster)
    # From here on, the status uses the totals precomputed by maintenance.
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM audit_range LIMIT 1"), 600, "the first totals")
    check_status(cluster)
    check_lists(cluster, alice)
    assert alice.download(alice.upload("new.txt", b"hello").file_id) == b"hello"

    status_text = Path(f"/proc/{cluster.gateway.pid}/status").read_text()
    (peak_kib,) = re.findall(r"^VmHWM:\s+(\d+) kB$", status_text, re.MULTILINE)
    assert int(peak_kib) / 1024 < MAX_MIB


def check_status(cluster: LocalCluster) -> None:
    status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(cluster)), timeout=600)
    assert (status.total_files, status.total_chunks) == (FILES, CHUNKS)
    assert (status.chunks.whole, status.chunks.missing, status.chunks.lost) == (CHUNKS, 0, 0)


def check_lists(cluster: LocalCluster, alice: GrpcUser) -> None:
    admin = cluster.admin
    key = admin_key(cluster)
    assert len(admin.ListAllNodes(pb.ListNodesRequest(admin_key=key), timeout=CALL_S).nodes) == NODES
    assert len(admin.ListAllUsers(pb.ListUsersRequest(admin_key=key, page_size=100), timeout=CALL_S).users) == 100
    details = admin.GetUserDetails(pb.UserDetailsRequest(admin_key=key, user_id=alice.email), timeout=CALL_S)
    assert details.user.file_count == FILES

    # The first read assigns sequence numbers to the inserted events.
    list(admin.StreamSystemEvents(pb.StreamEventsRequest(admin_key=key, stop_at_end=True), timeout=600))
    events = admin.StreamSystemEvents(pb.StreamEventsRequest(admin_key=key, after_id=EVENTS // 2), timeout=CALL_S)
    assert len(list(islice(events, 1000))) == 1000
    events.cancel()


def fill(cluster: LocalCluster, alice: GrpcUser) -> None:
    """Insert rows for all files and chunks directly into the database, without storing anything on nodes."""
    ((root,),) = cluster.rows(f"SELECT root_id FROM account WHERE account_id = '{alice.user_id}'")
    path = cluster.data / "metadata.sqlite3"
    opened: Any = cluster._connect() if cluster.database else sqlite3.connect(path, timeout=60)
    with closing(opened) as connection:
        if not cluster.database:
            connection.create_function(
                "md5", 1, lambda text: hashlib.md5(text.encode()).hexdigest(), deterministic=True
            )
        with closing(connection.cursor()) as cursor:
            for count, statement in INSERTS:
                sql = statement.format(account=alice.user_id, root=root)
                if cluster.database:
                    cursor.execute(SERIES.format(count=count) + sql)
                else:  # Python's sqlite3 only opens a transaction if the statement starts with INSERT
                    into, _, selected = sql.partition("SELECT")
                    cursor.execute(f"{into} {SERIES.format(count=count)} SELECT{selected}")
            used = FILES * CHUNKS_PER_FILE * CHUNK_BYTES
            counters = f"used_bytes = {used}, entry_count = {FILES + FOLDERS}, version_count = {FILES}"
            cursor.execute(f"UPDATE account SET {counters} WHERE account_id = '{alice.user_id}'")
            cursor.execute("UPDATE node SET inventory_at = 9000000000000000, scrubbed_at = 9000000000000000")
        connection.commit()
        if cluster.database:
            connection.autocommit = True
            with closing(connection.cursor()) as cursor:
                cursor.execute("VACUUM ANALYZE")  # PostgreSQL would eventually do this by itself
