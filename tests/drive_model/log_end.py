"""Compare the latest change log state on the nodes' disks with the dead server's database, table by table."""

from __future__ import annotations

import asyncio
import io
from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader
from cloudgrpc.gateway.meta.backups.backup import TABLES_WITH_KEYS, get_column_names, get_table_name
from cloudgrpc.gateway.meta.backups.restoring import read_parts
from cloudgrpc.gateway.meta.models import get_primary_key
from cloudgrpc.gateway.process.self_backup import make_key_loader
from cloudgrpc.node.stores.folder_reader import FolderReader
from drive_model.drive import NODE_IDS, InvariantViolation

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster


def compare_tables(cluster: LocalCluster) -> None:
    """Check that the change log matches the database.

    Only rows still marked as unsent, such as the latest heartbeats, may differ. Raises: InvariantViolation.
    """
    logged = defaultdict(set)
    for part in list(read_parts(asyncio.run(_read_newest(cluster))))[1:]:
        logged[part.heading.table].update(map(tuple, part.rows))
    marks = cluster.rows("SELECT table_name, key_1, key_2, key_3, key_4 FROM change_mark")
    unsent = {tuple(value for value in mark if value is not None) for mark in marks}

    with cluster.polling():
        for table in TABLES_WITH_KEYS:
            name, columns = get_table_name(table), get_column_names(table)
            key_indexes = [columns.index(field.column_name) for field in get_primary_key(table)]
            # The search index is rebuilt after a recovery, so its jobs must not be in the log.
            condition = " WHERE kind NOT IN ('indexing', 'ocr')" if name == "job" else ""
            for row in logged[name] ^ set(cluster.rows(f"SELECT {', '.join(columns)} FROM {name}{condition}")):
                if (name, *(str(row[index]) for index in key_indexes)) not in unsent:
                    raise InvariantViolation(
                        f"only the {'log' if row in logged[name] else 'database'} has this {name}: {row}"
                    )


async def _read_newest(cluster: LocalCluster) -> io.BytesIO:
    async def disks():
        return [FolderReader(cluster.node_folder(box)) for box in NODE_IDS]

    reader = BackupReader(
        disks, make_key_loader(config.Config(data=config.Data(folder=str(cluster.data))), lambda current, _: current)
    )
    newest = (await reader.find()).backups[0]
    return io.BytesIO(b"".join([piece async for piece in reader.read(newest)]))
