"""Compare the latest change log state on the nodes' disks with the dead server's database, table by table."""

from __future__ import annotations

import asyncio
import io
from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.actions.database.backup_reader import BackupReader
from cloudgrpc.chunks.folder_reader import FolderReader
from cloudgrpc.meta.database.backup import WITH_KEYS, columns_of, name_of
from cloudgrpc.meta.database.restoring import parts_of
from cloudgrpc.meta.models import key_of
from cloudgrpc.servers.gateway.self_backup import sealing_keys
from drive_model.drive import BOXES, Finding

if TYPE_CHECKING:
    from support.cluster import Cluster


def compare_tables(cluster: Cluster) -> None:
    """Check that the change log matches the database.

    Only rows still marked as unsent, such as the latest heartbeats, may differ. Raises: Finding.
    """
    logged = defaultdict(set)
    for part in list(parts_of(asyncio.run(_read_newest(cluster))))[1:]:
        logged[part.heading.table].update(map(tuple, part.rows))
    marks = cluster.rows("SELECT table_name, key_1, key_2, key_3, key_4 FROM change_mark")
    unsent = {tuple(value for value in mark if value is not None) for mark in marks}

    with cluster.polling():
        for table in WITH_KEYS:
            name, columns = name_of(table), columns_of(table)
            places = [columns.index(field.column_name) for field in key_of(table)]
            for row in logged[name] ^ set(cluster.rows(f"SELECT {', '.join(columns)} FROM {name}")):
                if (name, *(str(row[place]) for place in places)) not in unsent:
                    raise Finding(f"only the {'log' if row in logged[name] else 'database'} has this {name}: {row}")


async def _read_newest(cluster: Cluster) -> io.BytesIO:
    async def disks():
        return [FolderReader(cluster.node_folder(box)) for box in BOXES]

    reader = BackupReader(disks, sealing_keys(config.Config(data=config.Data(folder=str(cluster.data)))))
    newest = (await reader.find()).backups[0]
    return io.BytesIO(b"".join([piece async for piece in reader.read(newest)]))
