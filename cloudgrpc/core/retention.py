"""Decide which value applies for each of the settings that can delete data (the retention settings).

For all of them, a higher value keeps more. Values are integers here and in the database, so times are in microseconds.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US, SECOND_US

if TYPE_CHECKING:
    from collections.abc import Collection

# How long the server must run with a lower value before it applies without confirmation.
WAIT_US = 7 * DAY_US


@dataclass(frozen=True)
class RetentionSetting:
    section: str
    key: str
    # The stored value that corresponds to 1 in config.toml.
    scale: int = 1

    @property
    def label(self) -> str:
        return f"[{self.section}] {self.key}"

    def to_stored(self, value: float) -> int:
        return round(value * self.scale)

    def to_configured(self, stored: int) -> float:
        """Convert a stored value to the setting's own unit. A whole number is returned as an `int`."""
        whole, rest = divmod(stored, self.scale)
        return stored / self.scale if rest else whole

    def format(self, stored: int) -> str:
        """Write a stored value as it would appear in config.toml."""
        return str(self.to_configured(stored))


KEEP_VERSIONS = RetentionSetting("drive", "keep_versions")
TRASH_DAYS = RetentionSetting("drive", "trash_days", DAY_US)
EVENT_DAYS = RetentionSetting("upkeep", "event_days", DAY_US)
CLOSED_ACCOUNT_S = RetentionSetting("upkeep", "closed_account_s", SECOND_US)
GRACE_S = RetentionSetting("upkeep", "grace_s", SECOND_US)
REPLICATION_FACTOR = RetentionSetting("cluster", "replication_factor")
SETTINGS = (KEEP_VERSIONS, TRASH_DAYS, EVENT_DAYS, CLOSED_ACCOUNT_S, GRACE_S, REPLICATION_FACTOR)


@dataclass(frozen=True)
class Reduction:
    """A lower value that is waiting to apply."""

    value: int
    applies_at: int


@dataclass(frozen=True)
class RetentionState:
    # The value in effect.
    value: int
    reduction: Reduction | None = None


def decide(stored: RetentionState | None, configured: Collection[int], now: int, confirmed_now: int) -> RetentionState:
    """Return a setting's new state, given the values that the running gateways are configured with.

    `stored` is None on a new or newly upgraded server. `confirmed_now` is 0 while the clock can't be trusted.
    """
    safest = max(configured)
    if stored is None or safest >= stored.value:
        return RetentionState(safest)
    # The wait starts again for a different value, because the admin hasn't been warned about that one yet.
    if stored.reduction is None or stored.reduction.value != safest:
        return RetentionState(stored.value, Reduction(safest, applies_at=now + WAIT_US))
    return RetentionState(safest) if confirmed_now >= stored.reduction.applies_at else stored
