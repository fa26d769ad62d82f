"""Recognise a node that is often away, such as a box that its holder switches off at night.

Repair copies the chunks of an absent node to other nodes. If those extra copies were deleted whenever the node returns,
each night would copy its whole content again over home lines. So the cluster uses hysteresis: one long absence marks a
node as often away, and only a week without another one removes the mark. `core.replication.spread` keeps the extra
copies meanwhile.
"""

from cloudgrpc.core.clock import DAY_US, MINUTE_US

# This is the default of `[upkeep] repair_delay_s`. A shorter absence causes few copies or none.
LONG_ABSENCE_US = 5 * MINUTE_US

# The mark lasts more than a week, so that it also covers a box that is off only on Sundays.
REMEMBERED_US = 8 * DAY_US

# A node that is often away is expected back for this long.
EXPECTED_BACK_US = DAY_US


def is_often_away(absence_ended_at: int, moment: int) -> bool:
    """Return whether a node's last long absence is recent enough to expect another one."""
    return moment - absence_ended_at < REMEMBERED_US
