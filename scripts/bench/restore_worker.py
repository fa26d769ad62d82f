"""Write or restore the backup of the restore benchmark, with whichever checkout is on PYTHONPATH.

Usage:

    restore_worker.py write BACKUP FOLDER FILES
    restore_worker.py restore BACKUP FOLDER DATABASE_SETTINGS_AS_JSON
"""

from __future__ import annotations

import gc
import json
import sys
import time
from pathlib import Path

import psutil

from cloudgrpc import __version__, config
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import backup, restoring
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import DATABASE
from support.metadata import generated
from support.metadata.meta_database import MASTER_KEYS, Meta, opened, sealing_with

NODES = 2
CHECKED_TABLES = ("entry", "version", "chunk", "extent", "copy", "media", "drive_total")


def write_backup(path: Path, folder: Path, files: int) -> None:
    """Back up generated videos. Like real ones, they have sort keys and media rows, and their previews are done."""
    with opened(config.Database(), folder) as meta, path.open("wb") as file:
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
        account_id = meta.enroll().account_id
        for number in range(1, NODES + 1):
            meta.add_node(f"node{number}")
        meta.run(generated.files, account_id, 0, files, NODES)
        meta.sql("PRAGMA cache_size = -1000000")
        meta.run(backfills.run)
        meta.sql("UPDATE media SET state = 'ready'")
        meta.sql("DELETE FROM job")
        meta.read(backup.write, file, __version__)


def restore_backup(path: Path, folder: Path, settings: config.Database) -> dict[str, object]:
    """Return the CPU time of a restore up to its commit, this process's peak memory, and the restored row counts."""
    with opened(settings, folder) as meta, path.open("rb") as file:
        meta.run(schema.migrate)
        server_cpu_before_s = _read_server_cpu_s(meta)
        own_cpu_before_s = time.process_time()
        meta.run(restoring.restore, file, "bench")
        own_cpu_s = time.process_time() - own_cpu_before_s
        return {
            "cpu_s": own_cpu_s + _read_server_cpu_s(meta) - server_cpu_before_s,
            "peak_bytes": _read_peak_bytes(),
            "rows": {table: meta.rows(f"SELECT COUNT(*) FROM {table}")[0][0] for table in CHECKED_TABLES},  # noqa: S608 - our own tables
        }


def _read_peak_bytes() -> int:
    """Return this process's peak memory. `getrusage` would include the parent's peak from before `exec`."""
    status = dict(line.split(":", 1) for line in Path("/proc/self/status").read_text().splitlines())
    return int(status["VmHWM"].split()[0]) * 1024


def _read_server_cpu_s(meta: Meta) -> float:
    """Return the CPU time of all PostgreSQL processes so far, including parallel workers that have exited."""
    if not meta.is_postgres:
        return 0
    backend_pid = meta.run(lambda: DATABASE.execute_sql("SELECT pg_backend_pid()").fetchone()[0])
    server = psutil.Process(psutil.Process(backend_pid).ppid())
    return sum(sum(process.cpu_times()[:4]) for process in (server, *server.children()))


def main(action: str, backup_path: str, folder: str, argument: str) -> None:
    # The same settings as in cloudgrpc/cli/__init__.py.
    gc.freeze()
    gc.set_threshold(20_000)
    with sealing_with(MASTER_KEYS):
        if action == "write":
            write_backup(Path(backup_path), Path(folder), files=int(argument))
        else:
            settings = config.Database(**json.loads(argument))
            print(json.dumps(restore_backup(Path(backup_path), Path(folder), settings)))


if __name__ == "__main__":
    main(*sys.argv[1:])
