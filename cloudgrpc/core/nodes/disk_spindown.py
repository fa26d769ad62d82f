"""Group each node's routine reads into one window a day, so that an idle disk can spin down.

Scrubs, proofs and inventories only start while a window is open, and then continue until they have caught up. A window
also opens whenever the disk is spinning anyway: after startup, and after the node stores or deletes something. This
means the rule doesn't depend on the time of day, and also works for a machine that is switched off at night.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US, MINUTE_US

if TYPE_CHECKING:
    from collections.abc import Mapping

WINDOW_US = 10 * MINUTE_US

# If an admin sets the interval between inventories or proofs (spot checks) below this, they run throughout the day
# instead of waiting for a window.
MIN_INTERVAL_S = 3600


class DiskSpindown:
    def __init__(self) -> None:
        self._observed_at = 0
        self._daily_at = 0
        self._used_bytes: Mapping[str, int] = {}
        self._changed_at: dict[str, int] = {}

    def observe(self, used_bytes: Mapping[str, int], moment: int) -> set[str]:
        """Record each online node's current usage, and return the nodes whose disks should be left idle."""
        # A gap between observations means that the gateway started or resumed, or the clock was changed.
        if abs(moment - self._observed_at) > WINDOW_US or moment - self._daily_at >= DAY_US:
            self._daily_at = moment
            self._used_bytes = {}
        self._changed_at = {
            node_id: self._changed_at[node_id] if self._used_bytes.get(node_id) == used else moment
            for node_id, used in used_bytes.items()
        }
        self._used_bytes = used_bytes
        self._observed_at = moment
        return {node_id for node_id, changed_at in self._changed_at.items() if moment - changed_at > WINDOW_US}
