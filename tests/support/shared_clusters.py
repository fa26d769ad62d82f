"""Make sure that a test leaves no queue, clock or mode behind on a cluster that later tests use.

Such a remainder fails some later test, depending on the order of the run. This check fails the test that left it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import psutil

if TYPE_CHECKING:
    from support.cluster import Cluster

# In a cluster as it was started, each of these queries finds no row.
MODES = {
    "a read-only drive": "SELECT 1 FROM cluster WHERE restored_at IS NOT NULL OR is_stopped",
}
# The tests of one module may agree on such changes, but the tests of other modules do not know of them.
CHANGES = {
    "a setting of the site": "SELECT 1 FROM site_setting",
    "an offline or draining node": "SELECT 1 FROM node WHERE NOT is_online OR draining_at IS NOT NULL",
}


def remainders(cluster: Cluster, *, is_shared_by_modules: bool) -> list[str]:
    """Name what would meet the next test on this cluster."""
    running = [program for program in cluster.programs.values() if program.is_running]
    found = [f"a frozen {program.name}" for program in running if _is_frozen(program.pid)]
    if cluster.has_wrong_clock:
        found.append("a wrong clock")
    if is_shared_by_modules:
        found += [f"a stopped {name}" for name, program in cluster.programs.items() if program not in running]
    if cluster.programs.get("gateway") in running:
        queries = {**MODES, **CHANGES} if is_shared_by_modules else MODES
        with cluster.polling():
            found += [what for what, query in queries.items() if cluster.rows(query)]
    return found


def _is_frozen(pid: int) -> bool:
    return psutil.Process(pid).status() == psutil.STATUS_STOPPED
