"""Run a real PgBouncer in front of a test PostgreSQL server."""

from __future__ import annotations

import os
import subprocess
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from support.processes.installed_programs import installed
from support.processes.program import _is_listening, free_port
from support.runs.waiting import wait_until
from support.servers.postgres import OS_USER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.servers.postgres import Database

SETTINGS = """
[databases]
{database.name} = host={database.host} port={database.port} user={database.user}
[pgbouncer]
listen_addr = {database.host}
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = {users}
pool_mode = {mode}
default_pool_size = {sessions}
server_round_robin = 1
server_login_retry = 1
query_wait_timeout = 10
"""


@contextmanager
def pooled(database: Database, folder: Path, sessions: int = 40, mode: str = "transaction") -> Iterator[Database]:
    """Yield the connection details for reaching the same database through PgBouncer."""
    program = installed("pgbouncer")
    port = free_port()
    settings, log = folder / f"pgbouncer-{port}.ini", folder / f"pgbouncer-{port}.log"
    users = folder / f"pgbouncer-{port}.users"
    users.write_text(f'"{database.user}" ""\n')
    settings.write_text(SETTINGS.format(database=database, port=port, sessions=sessions, users=users, mode=mode))
    user = ["-u", OS_USER] if os.geteuid() == 0 else []
    with log.open("wb") as output, subprocess.Popen([program, *user, settings], stderr=output) as process:
        try:
            wait_until(lambda: _is_listening(port), "PgBouncer listening", describe=log.read_text)
            yield replace(database, port=port)
        finally:
            process.kill()
