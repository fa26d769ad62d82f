"""Quickly fill a folder with a large number of files."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING, Any

from psycopg2.extras import execute_values

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.models import get_fields, new_id
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

FILE_BYTES = 10
TABLES = {
    "entry": "entry_id account_id parent_id kind name name_key sort_key version_id created_at modified_at",
    "version": "version_id entry_id number size_bytes digest mime_type created_at",
    "chunk": "chunk_id length checksum created_at",
    "extent": "version_id position chunk_id length",
}


def fill(cluster: LocalCluster, user: GrpcUser, folder: str, count: int) -> None:
    """Insert database rows for `count` files, as if they had been uploaded. No node stores their chunks."""
    ids = [(new_id(), new_id(), new_id(), f"file{number:06}.jpg") for number in range(count)]
    rows: dict[str, list[tuple[Any, ...]]] = {
        "entry": [(e, user.user_id, folder, "file", name, name, sort_key(name), v, 1, 1) for e, v, _, name in ids],
        "version": [(v, e, 1, FILE_BYTES, "blake3:00", "image/jpeg", 1) for e, v, _, _ in ids],
        "chunk": [(c, FILE_BYTES, "", 1) for _, _, c, _ in ids],
        "extent": [(v, 0, c, FILE_BYTES) for _, v, c, _ in ids],
    }
    sqlite_path = cluster.data / "metadata.sqlite3"
    writable = cluster._connect() if cluster.database else sqlite3.connect(sqlite_path, timeout=60)
    with closing(writable) as connection, connection, closing(connection.cursor()) as cursor:
        for table, columns in TABLES.items():
            into = f"INSERT INTO {table} ({', '.join(columns.split())}) VALUES"
            if cluster.database:
                execute_values(cursor, f"{into} %s", rows[table], page_size=1000)
            else:
                cursor.executemany(f"{into} ({', '.join('?' * len(columns.split()))})", rows[table])
        if cluster.database:
            cursor.execute("ANALYZE")  # PostgreSQL would eventually do this by itself
        counters = f"entry_count = entry_count + {count}, version_count = version_count + {count}"
        cursor.execute(
            f"UPDATE account SET used_bytes = {count * FILE_BYTES}, {counters} WHERE account_id = '{user.user_id}'"
        )


def clone_statements(
    file_id: str, folder_ids: Sequence[str], count: int, name: str = "clone-", cluster: LocalCluster | None = None
) -> list[str]:
    """Return the SQL that clones a stored file `count` times, spread evenly over folders of its own drive.

    The clones are complete, and share the file's chunks as copies do. Their names are `name`, a number and ".jpg".
    Pass `cluster` if it may run an older release, whose tables have other columns.
    """
    folders = ", ".join(f"({number}, '{folder_id}')" for number, folder_id in enumerate(folder_ids))
    # Multiplying by a large prime scatters the IDs across the indexes, like random IDs.
    scattered = "CAST(n * 2654435761 - n * 2654435761 / 4294967296 * 4294967296 AS TEXT)"
    series = f"""
        WITH RECURSIVE numbers (n) AS (
            SELECT CAST(0 AS BIGINT) UNION ALL SELECT n + 1 FROM numbers WHERE n + 1 < {count}),
        folders (folder_number, folder_id) AS (VALUES {folders}),
        clones AS (
            SELECT n, {scattered} || 'a{new_id()[:21]}' AS clone_id, folder_id FROM numbers JOIN folders
            ON folder_number = n * {len(folder_ids)} / {count})"""
    clone_name = f"'{name}' || n || '.jpg'"
    changed = {
        "entry_id": "clone_id",
        "version_id": "clone_id",
        "parent_id": "folder_id",
        **dict.fromkeys(("name", "name_key", "sort_key"), clone_name),
    }
    version_id = f"(SELECT version_id FROM entry WHERE entry_id = '{file_id}')"
    statements = []
    for model in (Entry, Version, Extent, Media):
        table = model._meta.table_name
        columns = _list_columns(cluster, table) if cluster else [field.column_name for field in get_fields(model)]
        columns = [column for column in columns if column != "entry_number"]
        values = ", ".join(changed.get(column, f"original.{column}") for column in columns)
        is_original = f"entry_id = '{file_id}'" if model is Entry else f"version_id = {version_id}"
        statements.append(
            f"INSERT INTO {table} ({', '.join(columns)}) {series}"
            f" SELECT {values} FROM {table} original CROSS JOIN clones WHERE original.{is_original}"
        )
    size_bytes = f"(SELECT size_bytes FROM version WHERE version_id = {version_id})"
    statements.append(
        f"""UPDATE account SET used_bytes = used_bytes + {count} * {size_bytes},
            entry_count = entry_count + {count}, version_count = version_count + {count}
        WHERE account_id = (SELECT account_id FROM entry WHERE entry_id = '{file_id}')"""
    )
    return statements


def add_folders_statement(parent_id: str, names_by_id: Mapping[str, str]) -> str:
    """Return the SQL that adds empty folders to a folder. It doesn't count them against the drive's item limit."""
    folders = ", ".join(f"('{folder_id}', '{name}')" for folder_id, name in names_by_id.items())
    return f"""INSERT INTO entry ({TABLES["entry"].replace(" ", ", ")})
        WITH folders (folder_id, folder_name) AS (VALUES {folders})
        SELECT folder_id, account_id, entry_id, kind, folder_name, folder_name, folder_name, NULL, 1, 1
        FROM entry CROSS JOIN folders WHERE entry_id = '{parent_id}'"""


def _list_columns(cluster: LocalCluster, table: str) -> list[str]:
    with cluster.transaction("rw") as cursor:
        cursor.execute(f"SELECT * FROM {table} LIMIT 0")
        return [column[0] for column in cursor.description]


def trash_each_statement(folder_id: str) -> str:
    """Return the SQL that moves each entry in a folder to the trash individually."""
    return f"""UPDATE entry
        SET parent_id = NULL, trashed_at = created_at, trashed_from_id = parent_id, trashed_path = '/'
        WHERE parent_id = '{folder_id}'"""


def execute(cluster: LocalCluster, statements: Sequence[str]) -> None:
    """Change a cluster's database in one transaction, and update the folder sizes as the gateway's commit would."""
    with cluster.transaction("rw") as cursor:
        for statement in statements:
            cursor.execute(statement)
        if not cluster.database:
            cursor.execute("INSERT INTO entry_change (entry_id, added_bytes) VALUES ('', 0)")


def vacuum(cluster: LocalCluster) -> None:
    """Vacuum and analyse a PostgreSQL database now, so that autovacuum won't do it during a measurement."""
    with closing(cluster._connect()) as connection:
        connection.autocommit = True
        with closing(connection.cursor()) as cursor:
            cursor.execute("VACUUM ANALYZE")
