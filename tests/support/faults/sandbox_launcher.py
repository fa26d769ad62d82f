"""Run a gateway that allows the payment sandbox even on PostgreSQL."""

from __future__ import annotations

from cloudgrpc import cli
from cloudgrpc.servers.gateway import role

role._check_campay = lambda _config: None

if __name__ == "__main__":
    cli.main()
