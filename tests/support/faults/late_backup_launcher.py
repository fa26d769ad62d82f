"""Run the program as if every backup run had started just before the server became read-only."""

from __future__ import annotations

from cloudgrpc import cli
from cloudgrpc.servers.gateway import tasks

original_database_tasks = tasks._database_tasks


def make_backups_unpausable(built):
    by_name = original_database_tasks(built)
    by_name["backups"].is_pausable = False
    by_name["backup copies"].is_pausable = False
    return by_name


tasks._database_tasks = make_backups_unpausable

if __name__ == "__main__":
    cli.main()
