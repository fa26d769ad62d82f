"""Run a gateway that only finds new events through notifications, rather than by polling."""

from __future__ import annotations

from cloudgrpc import cli
from cloudgrpc.gateway.actions.events import event_feed

event_feed.MAX_READ_INTERVAL_S = 3600

if __name__ == "__main__":
    cli.main()
