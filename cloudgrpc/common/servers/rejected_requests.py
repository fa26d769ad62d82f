"""Collect the requests that a node has rejected. The next heartbeat reports them to the gateway, which records them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.event_kinds import is_recorded
from cloudgrpc.core.nodes.peers import CURRENT_PEER

if TYPE_CHECKING:
    from cloudgrpc.errors import CloudError

# The maximum number of distinct rejections per heartbeat. Reporting more wouldn't tell admins much.
MAX_REJECTIONS = 20


@dataclass(frozen=True)
class RejectedRequest:
    error_code: str
    message: str
    method: str
    # The client's IP address.
    peer: str


class RejectedRequestLog:
    def __init__(self) -> None:
        self._waiting: list[RejectedRequest] = []

    def record(self, method: str, error: CloudError, peer: str = "") -> None:
        """Queue a rejection for the next heartbeat.

        `peer` is the address of a rejected connection. Leave it empty for a rejected request, where the client's
        address comes from the request context.
        """
        if not is_recorded(error):
            return
        rejection = RejectedRequest(error.code, str(error), method, peer or CURRENT_PEER.get().host)
        if rejection not in self._waiting and len(self._waiting) < MAX_REJECTIONS:
            self._waiting.append(rejection)

    def pending(self) -> list[RejectedRequest]:
        return list(self._waiting)

    def remove_reported(self, reported: list[RejectedRequest]) -> None:
        """Remove the rejections that the gateway has received."""
        self._waiting = [rejection for rejection in self._waiting if rejection not in reported]
