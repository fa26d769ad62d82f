"""Recognise the settings that `setup` wrote in 0.5.0 for a server whose accounts share its space.

That release had no `[drive] shared_space`. It wrote a huge overcommit factor instead, and measured the disks once for
the new accounts' quota and each node's capacity.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

_OVERCOMMIT = 1000
_GIB = 1 << 30


def is_implied(*, overcommit: float, accepted_copies: int, sells: bool) -> bool:
    """Return whether settings without `shared_space` stand for it."""
    # On a server that has always sold storage, the admin may have chosen this factor deliberately.
    is_home_setup = accepted_copies > 0 or not sells
    return is_home_setup and overcommit == _OVERCOMMIT


def is_measured_quota(quota_bytes: int, smallest_node_bytes: int) -> bool:
    """Return whether `setup` could have written this quota.

    It wrote at least the capacity of the smallest node, rounded down to a whole GB. A smaller quota must have been set
    by the admin.
    """
    # The node's own capacity may have been rounded up to a tenth of a GB.
    lowest_bytes = max(0, smallest_node_bytes - _GIB // 10)
    if lowest_bytes >= _GIB:
        lowest_bytes -= lowest_bytes % _GIB
    return quota_bytes >= lowest_bytes


def is_measured_capacity(variables: Mapping[str, str]) -> bool:
    """Return whether `setup` wrote the capacity in a node's service variables.

    It always wrote one decimal place, which people rarely do.
    """
    return "NODE_IS_LOCAL" in variables and re.fullmatch(r"\d+\.\d", variables.get("CAPACITY_GB", "")) is not None
