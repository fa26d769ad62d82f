"""Fill a folder with many files in a moment."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING, Any

from psycopg2.extras import execute_values

from cloudgrpc.meta.models import new_id
from cloudgrpc.text.collation import sort_key

if TYPE_CHECKING:
    from support.clients.grpc_user import User
    from support.cluster import Cluster

FILE_BYTES = 10
TABLES = {
    "entry": "entry_id account_id parent_id kind name name_key sort_key version_id created_at modified_at",
    "version": "version_id entry_id number size_bytes digest mime_type created_at",
    "chunk": "chunk_id length checksum created_at",
    "extent": "version_id position chunk_id length",
}


def fill(cluster: Cluster, user: User, folder: str, count: int) -> None:
    """Insert the rows of this many uploaded files into the database. No node has their chunks."""
    ids = [(new_id(), new_id(), new_id(), f"file{number:06}.jpg") for number in range(count)]
    rows: dict[str, list[tuple[Any, ...]]] = {
        "entry": [(e, user.user_id, folder, "file", name, name, sort_key(name), v, 1, 1) for e, v, _, name in ids],
        "version": [(v, e, 1, FILE_BYTES, "blake3:00", "image/jpeg", 1) for e, v, _, _ in ids],
        "chunk": [(c, FILE_BYTES, "", 1) for _, _, c, _ in ids],
        "extent": [(v, 0, c, FILE_BYTES) for _, v, c, _ in ids],
    }
    place = cluster.data / "metadata.sqlite3"
    writable = cluster._connect() if cluster.database else sqlite3.connect(place, timeout=60)
    with closing(writable) as connection, connection, closing(connection.cursor()) as cursor:
        for table, columns in TABLES.items():
            into = f"INSERT INTO {table} ({', '.join(columns.split())}) VALUES"
            if cluster.database:
                execute_values(cursor, f"{into} %s", rows[table], page_size=1000)
            else:
                cursor.executemany(f"{into} ({', '.join('?' * len(columns.split()))})", rows[table])
        if cluster.database:
            cursor.execute("ANALYZE")  # PostgreSQL would do this itself after a while
        counters = f"entry_count = entry_count + {count}, version_count = version_count + {count}"
        cursor.execute(
            f"UPDATE account SET used_bytes = {count * FILE_BYTES}, {counters} WHERE account_id = '{user.user_id}'"
        )
