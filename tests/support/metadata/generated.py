"""Generate metadata rows for many files with set-based SQL, on either database engine.

The files' chunks don't exist on any node.
"""

from __future__ import annotations

import hashlib
from typing import Any

from cloudgrpc.gateway.meta import bulk
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.sqlite_writer import WRITER_CACHE_KIB

FILE_BYTES, CHUNKS, FOLDER_FILES = 9_999_999, 3, 100  # CHUNKS is per file

# IDs, digests and keys differ in each row, as real ones do. Otherwise a backup would compress too well.
SERIES = """
    WITH RECURSIVE f (n) AS (SELECT {first} UNION ALL SELECT n + 1 FROM f WHERE n + 1 < {end}),
    parts (p) AS (VALUES (0), (1), (2)), owner AS (SELECT * FROM account WHERE account_id = '{account_id}')"""
CHUNK_ID = "md5('c' || n || '-' || p)"
ROWS = {
    "entry (entry_id, account_id, parent_id, kind, name, name_key, created_at, modified_at)": f"""
        md5('d' || (n / {FOLDER_FILES})), account_id, root_id, 'folder', 'd' || n, 'd' || n, created_at, created_at
        FROM f, owner WHERE n = n / {FOLDER_FILES} * {FOLDER_FILES}""",
    "entry (entry_id, account_id, parent_id, kind, name, name_key, version_id, created_at, modified_at)": f"""
        md5('f' || n), account_id, md5('d' || (n / {FOLDER_FILES})), 'file', 'recording-' || n, 'recording-' || n,
        md5('v' || n), created_at + n, created_at + n FROM f, owner""",
    """version (version_id, entry_id, owner_id, number, size_bytes, digest, wrapped_key, mime_type, made_by,
        created_at)""": f"""
        md5('v' || n), md5('f' || n), account_id, 1, {FILE_BYTES}, md5('a' || n) || md5('b' || n) || md5('e' || n),
        md5('k' || n) || md5('l' || n), 'video/mp4', email, created_at + n FROM f, owner""",
    "chunk (chunk_id, length, checksum, is_sealed, created_at)": f"""
        {CHUNK_ID}, {FILE_BYTES // CHUNKS}, md5('s' || n || '-' || p), TRUE, created_at + n FROM f, parts, owner""",
    "extent (version_id, position, chunk_id, length)": f"""
        md5('v' || n), p, {CHUNK_ID}, {FILE_BYTES // CHUNKS} FROM f, parts""",
    "copy (chunk_id, node_id, state, created_at)": f"""
        {CHUNK_ID}, 'node' || (1 + n + p + k - (n + p + k) / {{nodes}} * {{nodes}}), 'good', created_at + n
        FROM f, parts, (SELECT 0 AS k UNION ALL SELECT 1) two, owner""",
}


def files(account_id: str, first: int, end: int, nodes: int) -> None:
    """Add the files numbered from `first` up to, but not including, `end`.

    Each chunk gets two copies, spread over node1, node2 and so on. Call this inside a transaction.
    """
    disable_timeouts()
    if is_postgres():
        DATABASE.execute_sql("SET LOCAL session_replication_role = replica")  # skip the slow foreign key checks
    else:
        connection: Any = DATABASE.obj.connection()
        connection.create_function("md5", 1, lambda text: hashlib.md5(text.encode()).hexdigest(), deterministic=True)
        connection.execute("PRAGMA cache_size = -1000000")  # random IDs touch every index page
    with bulk.preserve_change_tokens():
        for into, selected in ROWS.items():
            statement = f"INSERT INTO {into} {SERIES} SELECT {selected}"
            DATABASE.execute_sql(statement.format(account_id=account_id, first=first, end=end, nodes=nodes))
    if not is_postgres():
        DATABASE.execute_sql(f"PRAGMA cache_size = -{WRITER_CACHE_KIB}")
