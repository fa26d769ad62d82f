"""Extra trust for users of a family server: they can see each other, and their devices' clocks are used.

A family server has a home network address, doesn't sell storage, and only gives accounts to people chosen by the admin.
"""

from __future__ import annotations

import ipaddress
from typing import TYPE_CHECKING

from cloudgrpc.common.network.local_addresses import is_own_address
from cloudgrpc.core.accounts.site import CLOSED, INVITATION
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.gateway.meta.accounts import users

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.actions.clock_monitor import ClockMonitor
    from cloudgrpc.gateway.meta.db import Database

# A server with more accounts probably belongs to a school or office, whose users needn't know about each other.
MAX_MEMBERS = 20


class Household:
    def __init__(self, database: Database, site: SiteAdmin, clock: ClockMonitor, *, is_at_home: bool) -> None:
        self._db = database
        self._site = site
        self._clock = clock
        self._is_at_home = is_at_home

    async def get_members(self) -> dict[str, str]:
        """Map each member's email address to their name. The result is empty if this isn't a family server."""
        if not self._is_at_home:
            return {}
        site, _ = await self._site.read()
        if site.sells or site.join not in {INVITATION, CLOSED}:
            return {}
        names = await self._db.read(users.get_open_account_names, MAX_MEMBERS + 1)
        return names if len(names) <= MAX_MEMBERS else {}

    async def report_time(self, device_at: int) -> None:
        """Use the calling device's clock to check the server's time, since a home may have no internet access."""
        is_family_server = bool(await self.get_members())
        if is_family_server and _is_other_machine(CURRENT_PEER.get().host):
            self._clock.record_device_time(device_at)


def _is_other_machine(host: str) -> bool:
    """Return whether the client is definitely another machine, with its own clock.

    This is never certain for IPv6 clients, because only their network is known.
    """
    try:
        ipaddress.IPv4Address(host)
    except ValueError:
        return False
    return not is_own_address(host)
