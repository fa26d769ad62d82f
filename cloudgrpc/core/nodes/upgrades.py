"""The state machine for node upgrades, driven by the gateway's recorded state and the node's report.

Upgrades are rolling. All nodes download the release concurrently, then one node at a time stops and tests the new
version. A node only keeps the new version when the gateway tells it to, so any interruption of the test rolls it back
to the previous version.

    the gateway records    the node reports             the gateway orders
    ALLOWED                ALLOWED                      nothing
    FETCHING               ALLOWED                      FETCH
    WAITING                READY                        FETCH, which the node has done already
    SWITCHING              READY, then TRYING           SWITCH, then KEEP once it has read from the new version
    ALLOWED                ALLOWED in the new version   nothing

These values are exchanged with nodes running other releases, so they must never change.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

from cloudgrpc import __version__

# States used both in node reports and in the gateway's records. `MANUAL` applies to a node that is too old or isn't
# managed by `setup`. The node's owner chooses between `REFUSED` and `ALLOWED`.
MANUAL = ""
REFUSED = "refused"
ALLOWED = "allowed"
FAILED = "failed"

# States used only in node reports: the node has downloaded the release, or is testing it.
READY = "ready"
TRYING = "trying"

# States used only in the gateway's records, while an upgrade is in progress.
FETCHING = "fetching"
WAITING = "waiting"
SWITCHING = "switching"
RUNNING = (FETCHING, WAITING, SWITCHING)

# The steps that the gateway can tell a node to take.
FETCH = "fetch"
SWITCH = "switch"
KEEP = "keep"

# The time limit for testing a new version, as a multiple of `[cluster] offline_after_s`.
TEST_TIMEOUT_FACTOR = 20


@dataclass(frozen=True)
class UpgradeReport:
    """The version and upgrade status that a node sends in each heartbeat. `reason` explains a failed upgrade."""

    version: str = __version__
    stage: str = MANUAL
    reason: str = ""


@dataclass(frozen=True)
class UpgradeInstruction:
    """The gateway's upgrade instruction to a node.

    `step` is "" if there is nothing to do. `command` downloads the release's install script.
    """

    step: str
    version: str
    command: str


class Upgrader(Protocol):
    """The node's side of an upgrade."""

    report: UpgradeReport

    def receive_order(self, instruction: UpgradeInstruction) -> None:
        """Accept the instruction from a heartbeat response."""

    async def run(self) -> None:
        """Carry out the gateway's instructions, and return when the node needs to stop."""


def decide_next_state(state: str, report: UpgradeReport, wanted: str) -> str:
    """Return the upgrade state that the gateway should record after a heartbeat with this report.

    `state` is the currently recorded state, and `wanted` is the offered version, or "" if there is none. `ALLOWED`
    means that the node accepts upgrades and none is in progress. `MANUAL` means that the node can't upgrade itself.
    This function only advances or ends an upgrade; it never starts one.
    """
    if report.stage in {REFUSED, FAILED}:
        return report.stage
    if report.stage not in {ALLOWED, READY, TRYING}:
        return MANUAL

    runs_wanted_version = report.version == wanted
    # A failure stays recorded until an admin requests the upgrade again or the node is upgraded manually.
    if state == FAILED and not runs_wanted_version:
        return FAILED
    has_finished = runs_wanted_version and report.stage == ALLOWED
    if state not in RUNNING or not wanted or has_finished:
        return ALLOWED
    return _decide_running_state(state, report.stage, runs_wanted_version=runs_wanted_version)


def _decide_running_state(state: str, stage: str, *, runs_wanted_version: bool) -> str:
    # If a node was told to switch but still reports `READY`, it missed the instruction and must wait for its turn
    # again.
    if stage == READY:
        return WAITING
    if state != SWITCHING:
        return FETCHING
    # A node that reports the previous version during its turn has rolled back.
    return SWITCHING if runs_wanted_version else FAILED
