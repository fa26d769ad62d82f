"""Calculate capacities and quotas in `[drive] shared_space` mode, where both track the available disk space.

A server must not sell storage in this mode, because every customer would get all the space for free. The gateway
rejects attempts to start selling and warns if the settings turn selling on anyway, and `setup` turns the mode off.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.old_formats import shared_space

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config import Config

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
    return config.drive.shared_space or is_shared_space_implied(config)


def is_shared_space_implied(config: Config) -> bool:
    """Return whether the settings only stand for `shared_space`. See `old_formats.shared_space`."""
    return not config.drive.shared_space and shared_space.is_implied(
        overcommit=config.drive.overcommit, accepted_copies=config.cluster.accepted_copies, sells=config.site.sells
    )


def is_measured_capacity(variables: Mapping[str, str]) -> bool:
    """Return whether a node's service variables still contain the capacity that `setup` measured."""
    if MEASURED_VARIABLE in variables:
        return variables.get("CAPACITY_GB", "") == variables[MEASURED_VARIABLE]
    return shared_space.is_measured_capacity(variables)


def compute_capacity(capacity_bytes: int, used_bytes: int, free_bytes: int, share: float) -> int:
    """Return a node's new capacity, given its current capacity, the size of its chunks and its free space."""
    measured_bytes = max(1, used_bytes, int((used_bytes + free_bytes) * share))
    is_close = abs(measured_bytes - capacity_bytes) <= measured_bytes * TOLERANCE
    return capacity_bytes if is_close else measured_bytes
