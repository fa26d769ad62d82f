"""Calculate capacities and quotas in `[drive] shared_space` mode, where both track the available disk space.

A server must not sell storage in this mode, because every customer would get all the space for free. The gateway
rejects attempts to start selling and warns if the settings turn selling on anyway, and `setup` turns the mode off.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.config import GIB

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config import Config

# Release 0.5.0 had no setting for this mode. Instead, its `setup` wrote this overcommit factor, and set
# `new_account_mb` to the size at the time of setup.
LEGACY_OVERCOMMIT = 1000

# The fraction of the disk space not taken by other files that a node may use.
FREE_SPACE_FRACTION = 0.9
# The rest of the system disk is needed for the database, previews, logs and upgrades.
SYSTEM_DISK_FRACTION = 0.7

# Dead band: a capacity or quota is only updated for larger changes, so that a growing log doesn't cause rows to be
# rewritten.
TOLERANCE = 0.01

# The variable in a node's service that records the CAPACITY_GB that `setup` measured. If the two differ, the admin
# chose the capacity.
MEASURED_VARIABLE = "MEASURED_GB"


def has_shared_quotas(config: Config) -> bool:
    return config.drive.shared_space or is_legacy_shared_space(config)


def is_legacy_shared_space(config: Config) -> bool:
    """Return whether the settings are the ones that release 0.5.0 wrote for a server that doesn't sell."""
    # Only recognise `LEGACY_OVERCOMMIT` on a home server. On a server that has always sold storage, the admin may have
    # chosen that factor deliberately.
    is_home_setup = config.cluster.accepted_copies > 0 or not config.site.sells
    return is_home_setup and config.drive.overcommit == LEGACY_OVERCOMMIT and not config.drive.shared_space


def is_measured_quota(quota_bytes: int, smallest_node_bytes: int) -> bool:
    """Return whether this quota could have been written by `setup` in release 0.5.0.

    That release wrote at least the capacity of the smallest node, rounded down to a whole GB. A smaller quota must have
    been set by the admin.
    """
    # The node's own capacity may have been rounded up to a tenth of a GB.
    lowest_bytes = max(0, smallest_node_bytes - GIB // 10)
    if lowest_bytes >= GIB:
        lowest_bytes -= lowest_bytes % GIB
    return quota_bytes >= lowest_bytes


def is_measured_capacity(variables: Mapping[str, str]) -> bool:
    """Return whether a node's service variables still contain the capacity that `setup` measured."""
    capacity = variables.get("CAPACITY_GB", "")
    if MEASURED_VARIABLE in variables:
        return capacity == variables[MEASURED_VARIABLE]
    # Release 0.5.0 didn't record its measurement, but it always wrote one decimal place, which people rarely do.
    return "NODE_IS_LOCAL" in variables and re.fullmatch(r"\d+\.\d", capacity) is not None


def compute_capacity(capacity_bytes: int, used_bytes: int, free_bytes: int, share: float) -> int:
    """Return a node's new capacity, given its current capacity, the size of its chunks and its free space."""
    measured_bytes = max(1, used_bytes, int((used_bytes + free_bytes) * share))
    is_close = abs(measured_bytes - capacity_bytes) <= measured_bytes * TOLERANCE
    return capacity_bytes if is_close else measured_bytes
