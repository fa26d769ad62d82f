"""Detect nodes that are often offline, such as a remote node that its owner switches off at night.

Repair copies an offline node's chunks to other nodes. If the extra copies were deleted every time the node came back,
all of its data would be copied again each night over home internet connections. So the cluster uses hysteresis: one
long absence marks a node as often offline, and the mark is only cleared after a week without another. Until then,
`core.replication.spread` keeps the extra copies.
"""

from cloudgrpc.core.clock import DAY_US, MINUTE_US

# The default value of `[upkeep] repair_delay_s`. A shorter absence causes little or no copying.
LONG_ABSENCE_US = 5 * MINUTE_US

# Just over a week, to cover a remote node that is only switched off on Sundays.
ABSENCE_MEMORY_US = 8 * DAY_US

# How long to expect a node to come back if it's often offline.
EXPECTED_BACK_US = DAY_US


def is_often_away(absence_ended_at: int, moment: int) -> bool:
    """Return whether a node's last long absence is recent enough to expect another one."""
    return moment - absence_ended_at < ABSENCE_MEMORY_US
