"""Measure the CPU time of this test process and everything it starts.

Elapsed time mostly shows how busy the other workers were. A process's time passes to its parent when the parent waits
for it, so the total for a process tree includes the processes that have exited.
"""

from __future__ import annotations

from contextlib import suppress

import psutil

# The name of the property in pytest's report.
PROPERTY = "cpu_s"


class CpuMeter:
    """Adds up the CPU time of several process trees."""

    def __init__(self) -> None:
        self._counted_s = {psutil.Process(): 0.0}

    def include_daemon(self, pid: int) -> None:
        """Also count a process that has left this one's tree, such as PostgreSQL."""
        self._counted_s.setdefault(psutil.Process(pid), 0.0)

    def take_seconds(self) -> float:
        """Return the CPU time used since the last call."""
        self._counted_s = {root: seconds for root, seconds in self._counted_s.items() if root.is_running()}
        totals_s = {root: _sum_tree_s(root) for root in self._counted_s}
        # A total falls if a process is orphaned.
        used_s = sum(max(0.0, totals_s[root] - seconds) for root, seconds in self._counted_s.items())
        self._counted_s = totals_s
        return used_s


def _sum_tree_s(root: psutil.Process) -> float:
    total_s = 0.0
    with suppress(psutil.Error):
        for process in [root, *root.children(recursive=True)]:
            with suppress(psutil.Error):
                times = process.cpu_times()
                total_s += times.user + times.system + times.children_user + times.children_system
    return total_s
