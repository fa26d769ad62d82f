"""Collect the requests that a node has rejected. The next heartbeat reports them to the gateway, which records them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.event_kinds import is_recorded
from cloudgrpc.core.nodes.peers import VISITOR

if TYPE_CHECKING:
    from cloudgrpc.errors import CloudError

# The maximum number of distinct rejections per heartbeat. Reporting more wouldn't tell admins much.
MAX_REFUSALS = 20


@dataclass(frozen=True)
class Refused:
    error_code: str
    message: str
    method: str
    # The client's IP address.
    peer: str


class Refusals:
    def __init__(self) -> None:
        self._waiting: list[Refused] = []

    def note(self, method: str, error: CloudError, peer: str = "") -> None:
        """Queue a rejection for the next heartbeat.

        `peer` is the address of a rejected connection. Leave it empty for a rejected request, where the client's
        address comes from the request context.
        """
        if not is_recorded(error):
            return
        refused = Refused(error.code, str(error), method, peer or VISITOR.get().host)
        if refused not in self._waiting and len(self._waiting) < MAX_REFUSALS:
            self._waiting.append(refused)

    def waiting(self) -> list[Refused]:
        return list(self._waiting)

    def forget_reported(self, these: list[Refused]) -> None:
        """Remove the rejections that the gateway has received."""
        self._waiting = [one for one in self._waiting if one not in these]
