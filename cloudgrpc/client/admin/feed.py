"""Follow the gateway's event stream, resuming after a lost connection without skipping or repeating events."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import EventStreamStart
from cloudgrpc.errors import GatewayUnreachable, Internal, TooSlow, Unavailable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.admin.client import AdminClient, EventSelection
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

RETRY_S = 1.0
# Errors raised while the gateway is stopping, offline or starting.
TRANSIENT_ERRORS = (Unavailable, TooSlow, Internal)


def follow(
    client: AdminClient,
    selection: EventSelection,
    start: EventStreamStart,
    on_connection_change: Callable[[CloudError | None], object],
    pause: Callable[[float], object] = time.sleep,
) -> Iterator[pb.SystemEvent]:
    """Yield events indefinitely, reconnecting whenever the connection is lost.

    `on_connection_change` is called with the error when the connection is lost, and with None when it's restored.

    Raises: any error that isn't transient, such as AdminKeyWrong.
    """
    is_lost = False
    while True:
        try:
            if is_lost:
                # Use `status` to find out whether the gateway is back. The event stream wouldn't send anything until
                # the next event.
                client.status()
                is_lost = False
                on_connection_change(None)
            for event in client.events(selection, start):
                start = EventStreamStart(event.event_id)
                yield event
            error: CloudError = GatewayUnreachable(address=client.address)
        except TRANSIENT_ERRORS as failure:
            error = failure
        if not is_lost:
            is_lost = True
            on_connection_change(error)
        pause(RETRY_S)
