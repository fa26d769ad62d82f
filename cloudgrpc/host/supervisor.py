"""Keep a gateway and its nodes running as child processes, for `serve` and `demo-cluster`."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.host.child_process import ChildProcess

POLL_INTERVAL_S = 0.2

# Longer than the gateway waits for the nodes to store its last changes. It usually stops within two seconds.
# Killing it before Docker does (after 10 seconds by default) would gain nothing and could lose those changes.
GATEWAY_STOP_TIMEOUT_S = 20.0
STOP_TIMEOUT_S = 5.0

# The prefix of the line that the gateway prints when it's ready.
GATEWAY_READY = "  listens on"

# The line prefixes of an email printed by the gateway.
EMAIL_PREFIXES = ("Mail for ", "  | ")


class Supervisor:
    """Restarts children that exit. `has_left(child)` returns True for a child that must stay stopped instead."""

    def __init__(
        self, gateway: ChildProcess, report: Callable[[str], None], has_left: Callable[[ChildProcess], bool]
    ) -> None:
        self._gateway = gateway
        self._report = report
        self._has_left = has_left
        self._children: dict[str, ChildProcess] = {}
        self._closing = threading.Event()
        # Ensures that no child starts once `close` has begun.
        self._starting = threading.Lock()

    @property
    def children(self) -> list[ChildProcess]:
        return list(self._children.values())

    def start(self, child: ChildProcess) -> None:
        """Start a child. It replaces any earlier one with the same name, which must have been stopped."""
        with self._starting:
            if not self._closing.is_set():
                child.start()
                self._children[child.name] = child

    def stop(self, child: ChildProcess, timeout_s: float = STOP_TIMEOUT_S) -> None:
        with self._starting:
            child.terminate()
        child.wait_stopped(timeout_s)

    def watch(self) -> None:
        """Restart children that fail, until `close` is called."""
        reported: set[ChildProcess] = set()
        while not self._closing.wait(POLL_INTERVAL_S):
            for child in self.children:
                if self._has_left(child) or not child.is_wanted or not child.exit_reason:
                    reported.discard(child)
                elif child not in reported:
                    reported.add(child)
                    self._report(child.describe_failure())
                elif child.can_restart:
                    reported.discard(child)
                    self._restart(child)

    def _restart(self, child: ChildProcess) -> None:
        with self._starting:
            if self._closing.is_set() or not child.is_wanted:
                return
            try:
                child.restart()
            except OSError as error:
                # The machine may be out of memory. Try again after the backoff.
                self._report(f"Couldn't restart {child.name}: {error}")
                return
        self._report(f"Restarting {child.name}…")

    def close(self) -> None:
        """Stop all children. The gateway goes first, because it sends its last changes to the nodes as it stops."""
        with self._starting:
            self._closing.set()
        self._gateway.terminate()
        self._gateway.wait_stopped(GATEWAY_STOP_TIMEOUT_S)
        for child in self.children:
            child.terminate()
        deadline = time.monotonic() + STOP_TIMEOUT_S
        for child in self.children:
            child.wait_stopped(max(0, deadline - time.monotonic()))
