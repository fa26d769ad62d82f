"""Decide how the upgrade of a node goes on, from the gateway's record and the node's report.

All nodes fetch at once. One at a time then stops, and tries the new program. It keeps that only on the gateway's
order, so whatever interrupts the trial brings the earlier program back.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

from cloudgrpc import __version__

# In both reports and records. BY_HAND: the node is too old, or `setup` does not manage it.
BY_HAND = ""
REFUSED = "refused"
ALLOWED = "allowed"
FAILED = "failed"
# only in reports
READY = "ready"
TRYING = "trying"
# only in records
FETCHING = "fetching"
WAITING = "waiting"
SWITCHING = "switching"
RUNNING = (FETCHING, WAITING, SWITCHING)
# the steps of orders
FETCH = "fetch"
SWITCH = "switch"
KEEP = "keep"
TRIAL_SILENCES = 20  # a trial may take this many times [cluster] offline_after_s


@dataclass(frozen=True)
class Report:
    version: str = __version__
    stage: str = BY_HAND
    reason: str = ""


@dataclass(frozen=True)
class Order:
    step: str
    version: str
    command: str


class Upgrader(Protocol):
    """The node's side. `run` returns when the node must stop."""

    report: Report

    def hear(self, order: Order) -> None: ...

    async def run(self) -> None: ...


def next_state(state: str, report: Report, wanted: str) -> str:
    """Return the node's new record. `wanted`: the offered version, or "" for none."""
    is_current = report.version == wanted
    if report.stage not in {ALLOWED, READY, TRYING}:
        return report.stage if report.stage in {REFUSED, FAILED} else BY_HAND
    if state not in RUNNING or not wanted or (is_current and report.stage == ALLOWED):
        return FAILED if state == FAILED and not is_current else ALLOWED
    if report.stage == READY:  # if it has missed its order, its turn is decided again
        return WAITING
    if state != SWITCHING:
        return FETCHING
    return SWITCHING if is_current else FAILED
