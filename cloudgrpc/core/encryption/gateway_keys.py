"""Decide which master key to use while gateways have different keys, as they do during a rotation."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping


@dataclass(frozen=True)
class KeyReport:
    """The IDs of a gateway's master keys. `accepted` includes `current`, which is "" if it has no keys."""

    gateway_name: str
    current: str
    accepted: frozenset[str]
    # The accepted keys that the gateway knows to be backed up.
    saved: frozenset[str] = frozenset()


@dataclass(frozen=True)
class GatewayKeys:
    """The master keys of all live gateways."""

    # Keyed by process ID. None means that a gateway hasn't reported yet, so it can't be assumed to have any key.
    reports: Mapping[str, KeyReport | None] = field(default_factory=dict)
    # `Cluster.master_key_id`, the key that the last completed rotation switched to.
    recorded: str = ""
    # Keys that were removed from a gateway, which may since have stopped.
    removed: frozenset[str] = frozenset()

    @property
    def known_reports(self) -> list[KeyReport]:
        return sorted(filter(None, self.reports.values()), key=lambda report: report.gateway_name)

    def may_rewrap_to(self, key_id: str) -> bool:
        """Return whether every live gateway uses this key, and it hasn't been removed from any other."""
        is_removed = key_id in self.removed - {self.recorded}
        return not is_removed and all(report and report.current == key_id for report in self.reports.values())

    def choose_wrapping_key(self, current: str, accepted: frozenset[str]) -> str:
        """Return the key that a gateway with these keys should encrypt with, so that the others can read the result."""
        common = accepted.intersection(*(report.accepted if report else () for report in self.reports.values()))
        common -= self.removed - {self.recorded}
        for key_id in (current, self.recorded, *sorted(common)):
            if key_id in common:
                return key_id
        # There's no key that they all have, so use the one that every gateway needed in order to start.
        return self.recorded if self.recorded in accepted else current

    def list_users(self, key_id: str) -> list[str]:
        """Return the gateways that have this as their current key, or that fall back to it."""
        names = (
            report.gateway_name
            for report in self.known_reports
            if key_id in {report.current, self.choose_wrapping_key(report.current, report.accepted)}
        )
        return list(dict.fromkeys(names))
