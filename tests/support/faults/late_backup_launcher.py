"""Run the program as if every backup run had started just before the server became read-only."""

from __future__ import annotations

from cloudgrpc import cli
from cloudgrpc.gateway.process.components import GatewayComponents

original_init = GatewayComponents.__init__


def init_with_unpausable_backups(components, dependencies):
    original_init(components, dependencies)
    components.registry.tasks["backups"].is_pausable = False
    components.registry.tasks["backup copies"].is_pausable = False


GatewayComponents.__init__ = init_with_unpausable_backups

if __name__ == "__main__":
    cli.main()
