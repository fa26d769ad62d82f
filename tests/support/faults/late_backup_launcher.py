"""Run the program as if every backup run had started just before the server became read-only."""

from __future__ import annotations

from cloudgrpc import cli
from cloudgrpc.servers.gateway import tasks

tasks_of_database = tasks._of_database


def without_pause(built):
    found = tasks_of_database(built)
    found["backups"].is_pausable = False
    found["backup copies"].is_pausable = False
    return found


tasks._of_database = without_pause

if __name__ == "__main__":
    cli.main()
